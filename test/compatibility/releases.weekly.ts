// All black-box tests of the releases before the previous one against today's build.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { PREVIOUS_RELEASE, RELEASES } from '#sim/release-list.ts';
import { ROOT } from '../runner/compile-cache.ts';
import { testPythonSuite, testRelease } from './old-tests.ts';
import { SUITES } from './suites.ts';

/** Git's ids of the test files that are already declared. */
const declared = new Set<string>();

/** A file that a later release has unchanged runs only as a part of that release. */
function isNew(commit: string, path: string): boolean {
  const id = execFileSync('git', ['rev-parse', `${commit}:${path}`], { cwd: ROOT, encoding: 'utf8' });
  if (declared.has(id)) return false;
  declared.add(id);
  return true;
}

for (const { commit } of RELEASES.toReversed()) {
  const files = SUITES[commit].filter((file) => isNew(commit, `test/${file}`));
  if (commit !== PREVIOUS_RELEASE.commit) testRelease(test, commit, files);
}

// The Python package began with 0.9.0.
const firstWithPython = RELEASES.findIndex(({ version }) => version === '0.9.0');
for (const { commit } of RELEASES.slice(firstWithPython, -1)) testPythonSuite(test, commit);
