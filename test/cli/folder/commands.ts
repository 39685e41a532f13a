// Runs `bramble elect --folder` as processes.

import { join } from 'node:path';
import type { Summary } from '#service-manager/folder/summaries.ts';
import type { ServiceRow } from '#service-manager/status/rows.ts';
import {
  eventually,
  type Running,
  type Teardown,
  type TestServer,
  temporaryFolder,
} from '../../support/processes.ts';
import { writeFiles } from './support.ts';

/** Prints the file `note`, and adds to it when it is stopped. */
export const NOTES = `trap 'echo -stopped >>note; exit 0' TERM; echo "has" $(cat note); sleep 600 & wait`;

export async function firstFolder(t: Teardown, server: TestServer, name: string, path = temporaryFolder(t)) {
  writeFiles(path, { note: 'first\n' });
  const { code, stderr } = await server.run(['folder', 'init', name, path]);
  if (code !== 0) throw new Error(stderr);
  return path;
}

/** The script runs in the folder. */
export function elect(
  server: TestServer,
  name: string,
  folder: string,
  flags: string[] = [],
  script = NOTES,
): Running {
  const command = ['sh', '-c', `cd "$0"; ${script}`, folder];
  return server.start([
    'elect',
    name,
    '--folder',
    folder,
    '--save-interval',
    '100ms',
    ...flags,
    '--',
    ...command,
  ]);
}

export async function rowOf(server: TestServer, name: string): Promise<ServiceRow | undefined> {
  const { services = [] } = JSON.parse((await server.run(['status', '--json'])).stdout.toString());
  return (services as ServiceRow[]).find((row) => row.name === name);
}

export const shows = (server: TestServer, name: string, pattern: RegExp): Promise<void> =>
  eventually(
    async () => pattern.test(JSON.stringify((await rowOf(server, name)) ?? '')),
    `status shows ${pattern}`,
  );

export const queued = (server: TestServer, name: string): Promise<void> =>
  eventually(
    async () => /"waiters":\[\{/.test((await server.run(['lock', 'list', name, '--json'])).stdout.toString()),
    'a standby waits',
  );

type Listed = { version: string; savedAt: number } & Pick<
  Summary,
  'isEstimate' | 'isRestore' | 'changedBytes'
>;

export async function listVersions(server: TestServer, name: string, flags: string[]): Promise<Listed[]> {
  const { code, stdout, stderr } = await server.run(['folder', 'history', name, '--json', ...flags]);
  if (code !== 0) throw new Error(stderr);
  return `${stdout}`
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
}

export async function exported(
  t: Teardown,
  server: TestServer,
  name: string,
  flags: string[] = [],
): Promise<string> {
  const path = join(temporaryFolder(t), 'copy');
  const { code, stderr } = await server.run(['folder', 'export', name, path, ...flags]);
  if (code !== 0) throw new Error(stderr);
  return path;
}
