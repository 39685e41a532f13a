// Runs a program that uses a client generated from the gateway's OpenAPI description.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { startGateway } from '../support/gateways.ts';
import { startProgram, startServer, temporaryFolder } from '../support/processes.ts';

interface Description {
  readonly paths: Record<string, Record<string, { readonly operationId: string }>>;
}

const plain = (name: string): string => name.replaceAll('_', '').toLowerCase();

/** Runs `generate` and then `program`, which gets the gateway's URL and prints each operation that it uses. */
export async function useEveryRoute(
  t: ExecutionContext,
  generate: readonly string[],
  program: readonly string[],
  environment: Record<string, string> = {},
): Promise<void> {
  const gateway = await startGateway(t, [(await startServer(t)).address]);
  const folder = temporaryFolder(t);
  cpSync(join(import.meta.dirname, 'generated'), folder, { recursive: true });
  const text = await (await gateway.ask('/openapi.json')).text();
  writeFileSync(join(folder, 'openapi.json'), text);
  const run = async ([name = '', ...args]: readonly string[]): Promise<string> => {
    const { code, stdout, stderr } = await startProgram(t, name, args, { folder, environment }).ended;
    t.is(code, 0, `${stdout}${stderr}`);
    return stdout.toString();
  };
  await run(generate);
  const used = (await run([...program, gateway.url])).split('\n').map(plain);
  const operations = Object.values((JSON.parse(text) as Description).paths).flatMap(Object.values);
  const unused = operations.map(({ operationId }) => operationId).filter((id) => !used.includes(plain(id)));
  t.deepEqual(unused, ['holdLock'], 'only the stream is left');
}
