// Builds the etcd baseline: the server, and a load generator that uses etcd's Go client. etcd/go.mod pins their
// modules.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { programPath } from '#core/node/programs.ts';
import { firstOutputLine } from './processes.ts';

const SOURCES = fileURLToPath(new URL('./etcd', import.meta.url));
const SERVER = 'go.etcd.io/etcd/server/v3';

const moduleFile = readFileSync(join(SOURCES, 'go.mod'), 'utf8');
export const ETCD_VERSION = new RegExp(`${SERVER} v(\\S+)`).exec(moduleFile)?.[1] ?? 'unknown';

const FOLDER = fileURLToPath(new URL(`../.artifacts/etcd-${ETCD_VERSION}`, import.meta.url));
export const ETCD_SERVER = join(FOLDER, 'etcd');
export const ETCD_LOAD = join(FOLDER, 'etcd-load');

/** The first build takes minutes, later ones a second. Returns the reason why etcd is not available, or null. */
export function buildEtcd(): string | null {
  const go = firstOutputLine('go', 'version');
  if (go === null) return 'the go command is not installed';
  mkdirSync(FOLDER, { recursive: true });
  try {
    for (const [program, source] of [
      [ETCD_SERVER, SERVER],
      [ETCD_LOAD, '.'],
    ] as const) {
      execFileSync(programPath('go'), ['build', '-trimpath', '-o', program, source], {
        cwd: SOURCES,
        stdio: 'pipe',
      });
    }
    return null;
  } catch (error) {
    const output = String((error as { stderr?: Buffer }).stderr ?? error).trim();
    return `the build with ${go} failed: ${output.slice(-500)}`;
  }
}
