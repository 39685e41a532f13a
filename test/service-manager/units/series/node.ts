// The node inside sandbox.sh: its files, a real server, a scripted Docker engine, and a build's commands in this process.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { hostname, release } from 'node:os';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import type { Output } from '#host/io/output.ts';
import { startServer, type Teardown } from '../../../support/processes.ts';

assert(existsSync('/run/model/bin/systemctl'), 'This replaces files in /etc, so it runs only in sandbox.sh');

export const RUNNING = '/run/model/running';
export const ENABLED = '/etc/systemd/system/multi-user.target.wants';
export const FOLDERS = '/run/model/folders';
const ROOTS = ['/etc/bramble', '/etc/systemd', RUNNING, FOLDERS];

/** Each file's text by its path. */
export type Files = Readonly<Record<string, string>>;

export const readFiles = (): Files =>
  Object.fromEntries(
    ROOTS.flatMap((root) => readdirSync(root, { recursive: true, withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => join(parentPath, name))
      .map((path) => [path, readFileSync(path, 'utf8')]),
  );

export function resetFiles(files: Files): void {
  for (const root of ROOTS) rmSync(root, { recursive: true, force: true });
  for (const folder of [...ROOTS, ENABLED, ...Object.keys(files).map(dirname)])
    mkdirSync(folder, { recursive: true });
  for (const [path, text] of Object.entries(files)) writeFileSync(path, text);
}

/** Resolves to the files of a node without units. */
export async function startNode(scope: Teardown): Promise<Files> {
  const { address, environment } = await startServer(scope, { secure: true });
  const engine = createServer(({ url = '' }, response) => {
    const container = /containers(\/\w+)/.exec(url)?.[1];
    const machine = { ApiVersion: '1.41', Name: hostname(), KernelVersion: release() };
    response.end(
      JSON.stringify(
        container ? { Id: 'a'.repeat(64), Name: container, State: {}, HostConfig: {} } : machine,
      ),
    );
  });
  await once(engine.listen('/run/docker.sock').unref(), 'listening');
  return {
    '/etc/bramble/client.key': readFileSync(environment.BRAMBLE_KEY_FILE!, 'utf8'),
    '/etc/bramble/client.json': JSON.stringify({ servers: [address] }),
  };
}

export interface Result {
  readonly code: number;
  readonly json: unknown;
  readonly messages: readonly string[];
}

export type Build = (argv: readonly string[], input?: object) => Promise<Result>;

export async function loadBuild(checkout: string): Promise<Build> {
  const { main } = await import(`${checkout}/cli/main.ts`);
  const { COMMANDS: commands } = await import(`${checkout}/cli/table.ts`);
  const { AdoptedUnit } = await import(`${checkout}/service-manager/systemd/adopted-unit.ts`);
  // A reservation ends only with its process, which all these commands share.
  AdoptedUnit.prototype.reserve = async () => true;
  return async (argv, input) => {
    const [printed, messages]: [unknown[], string[]] = [[], []];
    const output: Partial<Output> = {
      json: async (value) => void printed.push(value),
      line: async () => {},
      message: (text) => void messages.push(text),
      onClosed: () => {},
    };
    const stdin = () => Readable.from([Buffer.from(JSON.stringify(input))]);
    const code = await main(argv, { commands, output, stdin, environment: {}, folder: FOLDERS });
    return { code, json: printed[0], messages };
  };
}
