// Real agents for tests, beside a real server, with a token of their own.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterView, FaultView } from '../../agent/api.ts';
import { type Running, startBramble, type Teardown, type TestServer, temporaryFolder } from './processes.ts';

export const TOKEN = 'a-token-for-tests-only';

export interface TestAgent {
  readonly url: string;
  readonly running: Running;
  readonly directory: string;
  readonly tokenFile: string;
  get(path: string): Promise<Response>;
  /** Sends a mutating request with the agent token. */
  change(
    method: string,
    path: string,
    body?: unknown,
  ): Promise<{ readonly status: number; readonly json: unknown }>;
  view(): Promise<ClusterView>;
  faults(): Promise<readonly FaultView[]>;
}

export async function startAgent(
  t: Teardown,
  server: Pick<TestServer, 'address' | 'environment'>,
  options: { readonly node?: string; readonly flags?: readonly string[] } = {},
): Promise<TestAgent> {
  const folder = temporaryFolder(t);
  const directory = join(folder, 'agent');
  const tokenFile = join(folder, 'token');
  writeFileSync(tokenFile, `${TOKEN}\n`);
  const flags = [
    ...['--node', options.node ?? 'n1', '--listen', '127.0.0.1:0', '--server', server.address],
    ...['--data', directory, '--token-file', tokenFile, ...(options.flags ?? [])],
  ];
  const running = startBramble(t, ['agent', ...flags], {
    environment: { ...server.environment, BRAMBLE_PARENT_PIPE: '1' },
    keepStdin: true,
  });
  const { address } = JSON.parse(await running.line(/"event":"listening"/)) as { address: string };
  const url = `http://${address}`;
  const get = (path: string): Promise<Response> => fetch(`${url}${path}`);
  return {
    url,
    running,
    directory,
    tokenFile,
    get,
    async change(method, path, body) {
      const headers = { authorization: `Bearer ${TOKEN}` };
      const response = await fetch(`${url}${path}`, { method, headers, body: JSON.stringify(body) ?? null });
      return { status: response.status, json: await response.json() };
    },
    view: async () => (await get('/api/status')).json() as Promise<ClusterView>,
    faults: async () => ((await (await get('/api/faults?here=1')).json()) as { faults: FaultView[] }).faults,
  };
}
