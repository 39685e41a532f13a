// The oldest and the newest supported ansible-core, installed from PyPI as pipx would.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { CACHE } from '../../deploy/build/places.ts';
import { condaProgram } from './conda.ts';
import { pythonTools } from './python.ts';
import { DEFAULT_END, type End } from './versions.ts';

/** Each ansible-core runs on only a few versions of Python. */
const PYTHON = { oldest: '3.11', newest: '3.15' } as const;

/** Resolves to the folder of Ansible's commands. Python comes from conda-forge if this machine has another version. */
export async function ansibleFolder(end: End = DEFAULT_END): Promise<string> {
  const hasPython = execFileSync('python3', ['-V'], { encoding: 'utf8' }).includes(` ${PYTHON[end]}.`);
  const python = hasPython ? 'python3' : await condaProgram(`python=${PYTHON[end]}`, 'python3');
  return pythonTools(`ansible-${end}`, python);
}

/** Puts Ansible first on the PATH of this process and its children. */
export async function useAnsible(): Promise<void> {
  process.env.PATH = `${await ansibleFolder()}:${process.env.PATH}`;
}

/** Variables that make ansible-playbook cheaper, and its output plain. */
export const ANSIBLE_ENVIRONMENT = {
  ANSIBLE_CALLBACK_PLUGINS: join(import.meta.dirname, 'nodes/callbacks'),
  ANSIBLE_INTERNAL_POLL_INTERVAL: '0.01',
  ANSIBLE_NOCOLOR: '1',
  ANSIBLE_PIPELINING: '1',
  COMPILED_PYTHON: join(CACHE, 'compiled-python'),
  PYTHONDONTWRITEBYTECODE: '1',
  PYTHONPATH: join(import.meta.dirname, 'nodes/python'),
} as const;

/** Throws if Ansible's output has a deprecation warning, because a later release turns it into a failure. */
export function refuseDeprecations(output: string): void {
  const warnings = output.match(/^\[DEPRECATION WARNING\].*(?:\n.+){0,2}/gm);
  if (warnings !== null) throw new Error(`Ansible reports deprecations:\n${warnings.join('\n')}`);
}
