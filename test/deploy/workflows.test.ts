// What the GitHub workflows run, and what a release waits for.

import { spawnSync } from 'node:child_process';
import { globSync } from 'node:fs';
import test from 'ava';
import { parse } from 'yaml';
import { ROOT, readText } from '../../docs/tools/files.ts';
import manifest from '../../package.json' with { type: 'json' };

const WORKFLOWS = globSync('.github/workflows/*.yml', { cwd: ROOT });
const TIER = './.github/workflows/tier.yml';

test('workflows: run only npm scripts that exist', (t) => {
  const text = WORKFLOWS.map(readText).join('\n');
  const scripts = [...text.matchAll(/npm run (\S+)/g)].map(([, name]) => name as string);
  t.true(scripts.includes('release'));
  t.deepEqual(
    scripts.filter((name) => !(name in manifest.scripts)),
    [],
  );
});

test('workflows: each push runs .ci/run, and a release waits for every other job', (t) => {
  const { on, jobs } = parse(readText('.github/workflows/ci.yml'));
  const { release, ...checks } = jobs;
  t.is(on.push, null, 'no branch or tag is left out');
  t.deepEqual(checks.ci, { uses: TIER, with: { tier: 'ci' } });
  t.regex(readText(TIER), /run: \.ci\/run "\$TIER"/);
  t.deepEqual(release.needs, Object.keys(checks));
  t.notRegex(release.if, /always|cancelled|failure/, 'these would publish after a failed job');
});

test('workflows: the long tier runs on a schedule', (t) => {
  const scheduled = WORKFLOWS.map((path) => parse(readText(path))).filter(({ on }) => on.schedule);
  const jobs = scheduled.flatMap(({ jobs }) => Object.values<{ with: { tier: string } }>(jobs));
  t.deepEqual(
    jobs.map((job) => job.with.tier),
    ['long'],
  );
});

test('.ci/install: reads its lists, and refuses an unknown tier', (t) => {
  const { status, stderr } = spawnSync('bash', ['.ci/install', 'daily'], { cwd: ROOT, encoding: 'utf8' });
  t.regex(stderr, /^Cannot install for "daily"/);
  t.is(status, 2);
});
