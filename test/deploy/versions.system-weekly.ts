// Tests both ends of the manual's ranges for Prometheus and Helm, and that its table names the tested versions.
// ansible-oldest.system-weekly.ts covers Ansible and Debian, and client-versions.system-weekly.ts Node and Python.

import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { CHART } from '../../deploy/helm/chart.ts';
import { ansibleFolder } from '../support/ansible.ts';
import { condaProgram } from '../support/conda.ts';
import { nodeImage } from '../support/nodes/image.ts';
import { type RunOptions, startProgram, temporaryFolder } from '../support/processes.ts';
import { prometheus3 } from '../support/prometheus-3.ts';
import { DEBIAN, type End, HELM } from '../support/versions.ts';

const MANUAL = readFileSync(join(ROOT, 'docs/install.md'), 'utf8');

async function run(
  t: ExecutionContext,
  program: string,
  args: readonly string[],
  options: RunOptions = {},
): Promise<string> {
  const { code, stdout, stderr } = await startProgram(t, program, args, options).ended;
  t.is(code, 0, `${stdout}${stderr}`);
  return `${stdout}${stderr}`;
}

/** Returns the folder of the promtool that a release of Debian has. */
async function debianPromtool(t: ExecutionContext, end: End): Promise<string> {
  const folder = temporaryFolder(t);
  const image = await nodeImage(end);
  for (const file of globSync(join(image, 'var/cache/apt/archives/{prometheus,promtool}_*.deb')))
    await run(t, 'dpkg-deb', ['--extract', file, folder]);
  // The program needs the C library of its own Debian release.
  const [loader] = globSync(join(image, 'usr/lib/*/ld-linux-*'));
  const script = `#!/bin/sh\nexec ${loader} --library-path $(dirname ${loader}) ${folder}/usr/bin/promtool "$@"\n`;
  writeFileSync(join(folder, 'promtool'), script, { mode: 0o755 });
  return folder;
}

/** Runs test files with the programs in `folder`. */
function runTests(t: ExecutionContext, folder: string, files: readonly string[]): Promise<string> {
  const options = { folder: ROOT, environment: { PATH: `${folder}:${process.env.PATH}` } };
  return run(t, process.execPath, ['node_modules/ava/entrypoints/cli.js', '--serial', ...files], options);
}

/** Resolves to the version of the promtool in `folder`. */
async function testRules(t: ExecutionContext, folder: string): Promise<string | undefined> {
  await runTests(
    t,
    folder,
    ['alerts', 'expressions', 'problems', 'watching'].map((name) => `test/dashboards/${name}.system.ts`),
  );
  return /version (\d+\.\d+)/.exec(await run(t, join(folder, 'promtool'), ['--version']))?.[1];
}

test.serial(
  "the alerts and the dashboards' expressions pass their tests on the Prometheus of Debian 13",
  async (t) => {
    t.is(await testRules(t, await debianPromtool(t, 'newest')), '2.53');
  },
);

test.serial('the dashboard shows each situation with the newest Prometheus', async (t) => {
  await runTests(t, await prometheus3(), ['test/dashboards/situations.system-weekly.ts']);
});

for (const end of ['oldest', 'newest'] as const) {
  const listed = (name: string) =>
    new RegExp(`^\\| ${name} \\| (?<oldest>\\S+) \\| (?<newest>\\S+) `, 'm').exec(MANUAL)?.groups?.[end];

  test.serial(`the manual lists the ${end} tested versions`, async (t) => {
    t.deepEqual(['Debian', 'Helm'].map(listed), [DEBIAN[end].version, HELM[end]]);
    const ansible = await run(t, join(await ansibleFolder(end), 'ansible'), ['--version']);
    t.is(/core (\d+\.\d+)/.exec(ansible)?.[1], listed('ansible-core'));
  });

  test.serial(
    `the alerts and the dashboards' expressions pass their tests on the ${end} Prometheus`,
    async (t) => {
      const folder = end === 'newest' ? await prometheus3() : await debianPromtool(t, end);
      t.is(await testRules(t, folder), listed('Prometheus'));
    },
  );

  test.serial(`the ${end} Helm accepts and renders the chart`, async (t) => {
    const helm = await condaProgram(`kubernetes-helm=${HELM[end]}`, 'helm');
    await run(t, helm, ['lint', '--strict', CHART]);
    // Any other kind would need a right that an owner who upgrades may not have.
    const kinds = (await run(t, helm, ['template', 'home', CHART])).match(/(?<=^kind: ).*/gm);
    t.deepEqual([...new Set(kinds)].sort(), ['PodDisruptionBudget', 'Secret', 'Service', 'StatefulSet']);
    t.regex(await run(t, helm, ['template', 'home', CHART, '--api-versions=batch/v1/Job']), /^kind: Job$/m);
  });
}
