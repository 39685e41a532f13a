import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { BACKUP } from '#cli/commands/backup.ts';
import { readSettings } from '#host/parsing/read-settings.ts';
import { CHAOS } from '../../../lab/chaos/chaos.ts';
import { SCENARIOS } from '../../../lab/chaos/scenarios.ts';
import { runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('chaos --list: names every scenario, on lines that fit a terminal', async (t) => {
  const { stdout } = await runCli(['chaos', '--list'], { commands: [CHAOS] });
  for (const { name } of SCENARIOS) t.regex(stdout, new RegExp(`^  ${name} `, 'm'));
  t.deepEqual(
    stdout.split('\n').filter((line) => line.length > 80),
    [],
  );
});

test('a command that works without a cluster reads the saved settings only when asked', (t) => {
  for (const [command, flags, environment, expected] of [
    [CHAOS, {}, {}, false],
    [CHAOS, { 'token-file': 'a' }, { BRAMBLE_AGENTS: 'pi1' }, false],
    [CHAOS, { dir: 'lab' }, { BRAMBLE_SERVERS: 'pi1' }, false],
    [CHAOS, { 'saved-cluster': 'true' }, {}, true],
    [CHAOS, { agents: 'pi1' }, {}, true],
    [CHAOS, { servers: 'pi1' }, {}, true],
    [BACKUP, { data: 'n1' }, {}, false],
    [BACKUP, {}, {}, true],
  ] as const) {
    let isRead = false;
    const findDefaultConfig = (): null => {
      isRead = true;
      return null;
    };
    const given = { flags: new Map(Object.entries(flags)), environment, findDefaultConfig };
    readSettings({ command, commands: [command], folder: '/', ...given });
    t.is(isRead, expected, JSON.stringify(flags));
  }
});

test('chaos --saved-cluster: names the cluster before it uses it', async (t) => {
  const home = temporaryFolder(t);
  const run = (...flags: string[]) =>
    runCli(['chaos', '--saved-cluster', ...flags], {
      commands: [CHAOS],
      environment: { XDG_CONFIG_HOME: home },
    });
  t.like(await run(), { exit: 78, stderr: 'No cluster is saved: run bramble join, or give --servers\n' });
  mkdirSync(join(home, 'bramble'));
  writeFileSync(
    join(home, 'bramble/client.json'),
    JSON.stringify({ servers: ['127.0.0.1:9'], keyFile: join(home, 'absent') }),
  );
  t.regex((await run()).stderr, /^Injecting faults into the saved cluster at 127.0.0.1:9\.\n.*absent/);
  t.is((await run('--servers', '127.0.0.1:10')).exit, 2);
});
