// The identity of a build: the version in agent/package.json and the commit of the checkout.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { programPath } from '#core/node/programs.ts';
import type { Identity } from './bundle.ts';
import { ROOT } from './places.ts';

export function identityOfCheckout(): Identity {
  const { version } = JSON.parse(readFileSync(join(ROOT, 'agent', 'package.json'), 'utf8')) as Identity;
  return { version, commit: currentCommit() };
}

/** The commit hash, with the suffix "+changes" if tracked files are modified. */
function currentCommit(): string {
  try {
    const changes = git('status', '--porcelain', '--untracked-files=no');
    return `${git('rev-parse', 'HEAD')}${changes === '' ? '' : '+changes'}`;
  } catch {
    return 'unknown';
  }
}

export function git(...args: readonly string[]): string {
  return execFileSync(programPath('git'), args, {
    cwd: ROOT,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  }).trim();
}
