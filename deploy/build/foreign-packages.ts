// Builds the npm package, the Python wheel and the Ansible collection, each with its ecosystem's own tool. Each function
// writes one file into `folder` and returns its name.

import { type ExecFileSyncOptions, execFileSync, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { findProgram, programPath } from '#core/node/programs.ts';
import { git } from './identity.ts';
import { CACHE, ROOT } from './places.ts';

/** The timestamp of the wheel's files: the start of 2026. */
const SOURCE_DATE_EPOCH = '1767225600';

/** Captures the output: it appears in the error, and Ansible refuses the non-blocking pipes that Node may pass on. */
function run(program: string, args: readonly string[], options: ExecFileSyncOptions = {}): void {
  execFileSync(program, args, { cwd: ROOT, encoding: 'utf8', stdio: 'pipe', ...options });
}

export function buildNpmPackage(folder: string, version: string): string {
  run(programPath('npm'), ['pack', '--pack-destination', folder]);
  return `bramble-${version}.tgz`;
}

export function canBuildWheel(): boolean {
  return spawnSync(programPath('python3'), ['-c', 'import ensurepip']).status === 0;
}

/** Uses the pip of a virtual environment, because Debian's Python has none of its own. */
export function buildWheel(folder: string, version: string): string {
  const environment = join(CACHE, 'python');
  const pip = join(environment, 'bin', 'pip');
  if (!existsSync(pip)) run(programPath('python3'), ['-m', 'venv', '--clear', environment]);
  run(pip, ['wheel', '--no-deps', '--wheel-dir', folder, './clients/python'], {
    env: { ...process.env, SOURCE_DATE_EPOCH },
  });
  return `bramble_client-${version}-py3-none-any.whl`;
}

export function canBuildCollection(): boolean {
  return findProgram('ansible-galaxy') !== null && existsSync(join(ROOT, '.git'));
}

/** Takes only the files that git tracks, because ansible/ may also hold an operator's inventory and secrets. */
export function buildCollection(folder: string, version: string): string {
  const staging = mkdtempSync(join(tmpdir(), 'bramble-collection-'));
  try {
    for (const path of git('ls-files', 'ansible').split('\n')) cpSync(join(ROOT, path), join(staging, path));
    cpSync(join(ROOT, 'LICENSE'), join(staging, 'ansible', 'LICENSE'));
    const args = ['collection', 'build', '--force', '--output-path', folder, 'ansible'];
    run(programPath('ansible-galaxy'), args, { cwd: staging });
  } finally {
    rmSync(staging, { recursive: true, force: true });
  }
  return `bramble-cluster-${version}.tar.gz`;
}
