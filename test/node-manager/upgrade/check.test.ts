// The rules of the check before an upgrade, on unit files in a temporary folder. The playbooks' tests have real units.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Context } from '#host/parsing/command.ts';
import { findRefusedVariables, readUnitSettings } from '#node-manager/upgrade/check.ts';
import { parseInstalledUnits } from '#node-manager/upgrade/installed-units.ts';
import { ALL_COMMANDS } from '../../../bin/commands.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { temporaryFolder } from '../../support/processes.ts';

interface Files {
  readonly dropIn?: string;
  readonly variables?: string;
  /** The content of config.json in the unit's working directory. */
  readonly config?: object;
  /** Overrides lines of `systemctl show`. */
  readonly shown?: string;
}

/** Checks the packaged unit `id` with these files. */
async function check(t: ExecutionContext, id: string, files: Files): Promise<string> {
  const folder = temporaryFolder(t);
  const put = (name: string, text = ''): string => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  put('config.json', JSON.stringify(files.config ?? {}));
  const units = parseInstalledUnits(`Id=${id}
ActiveState=active
ExecStart={ path=/usr/bin/bramble ; argv[]=/usr/bin/bramble }
FragmentPath=${join(ROOT, 'deploy/systemd', id.replace(/@.*\./, '@.'))}
DropInPaths=${put('own.conf', files.dropIn)}
EnvironmentFiles=${join(folder, 'missing.env')} (ignore_errors=yes)
EnvironmentFiles=${put('own.env', files.variables)} (ignore_errors=no)
WorkingDirectory=${folder}
${files.shown ?? ''}`);
  const context = { commands: ALL_COMMANDS } as Context;
  const problems = units.map(async (unit) => [
    ...(await readUnitSettings(context, unit)).problems,
    ...findRefusedVariables(unit),
  ]);
  return (await Promise.all(problems)).flat().join('\n');
}

const runs = (line: string): string => `[Service]\nExecStart=\nExecStart=${line}\n`;
const WORKER = 'bramble-work@sum.service';
const JOB = 'WORK_LOG=jobs\nWORK_COMMAND=docker run sum --certain\n';
const GATEWAY = runs('/usr/bin/bramble gateway --config config.json');

test('the settings of the packaged units pass', async (t) => {
  t.is(await check(t, WORKER, { variables: `${JOB}WORK_FLAGS=--results "my log"` }), '');
  t.is(await check(t, 'bramble-vip@10.0.0.9.service', {}), '');
  t.is(await check(t, 'bramble-backup.service', {}), '');
  t.is(await check(t, 'bramble-failover@app.service', { variables: 'FAILOVER_COMMAND=sleep 1d' }), '');
  t.is(await check(t, 'bramble-gateway.service', { dropIn: GATEWAY, config: { insecure: true } }), '');
});

test('an unknown key, an unknown flag or an invalid value is refused, wherever it is set', async (t) => {
  const cases: [string, Files, RegExp][] = [
    ['bramble-gateway.service', { dropIn: GATEWAY, config: { gone: true } }, /unknown key "gone"/],
    ['bramble-agent.service', { dropIn: runs('-/usr/bin/bramble-agent \\\n --gone') }, /--gone/],
    ['bramble-agent.service', { dropIn: runs('bramble agent --insecure --node A') }, /--node is "A"/],
    ['bramble.service', { dropIn: runs('brambled --insecure --listen a:b') }, /--listen is "a:b"/],
    ['bramble-failover@a.service', { variables: 'FAILOVER_COMMAND=docker run a' }, /--container/],
    ['bramble-vip@10.0.0.9.service', { variables: 'VIP_COMMAND=systemctl start a' }, /--unit/],
    [WORKER, { variables: `${JOB}WORK_FLAGS=--gone` }, /--gone/],
    [WORKER, { variables: JOB, dropIn: '[Service]\nEnvironment=A=1 "WORK_TTL=a b"' }, /--ttl must be/],
    [WORKER, { variables: 'WORK_LOG=jobs\nWORK_COMMAND=bramble kv get a --gone' }, /--gone/],
  ];
  for (const [id, files, expected] of cases) {
    const problem = await check(t, id, files);
    t.regex(problem, expected);
    t.true(problem.startsWith(`The new program would not start ${id}.`));
  }
});

test('a unit counts only if it runs bramble, and may start', async (t) => {
  const refused = (shown: string) => check(t, WORKER, { variables: `${JOB}WORK_FLAGS=--gone`, shown });
  t.is(await refused('ActiveState=inactive'), '');
  t.is(await refused('ExecStart={ path=/bin/sh ; argv[]=/bin/sh }'), '');
  t.not(await refused('ActiveState=failed\nUnitFileState=enabled'), '');
  t.not(await refused('ActiveState=inactive\nTriggeredBy=sum.timer'), '');
});

test('a server may be held at the lowest cluster version, but not below it', async (t) => {
  const dropIn = runs('bramble server --insecure');
  const heldAt = (version: number) =>
    check(t, 'bramble.service', { dropIn, variables: `BRAMBLE_CLUSTER_VERSION_MAX=${version}` });
  t.regex(await heldAt(5), /must be at least 6.*Delete it from \S+own\.env/);
  t.is(await heldAt(6), '');
});
