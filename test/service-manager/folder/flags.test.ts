// The flags of a folder, and how they reach a unit.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ELECT } from '#cli/commands/elect.ts';
import { COMMANDS as commands } from '#cli/table.ts';
import { readFolder, readHistorySize } from '#service-manager/folder/folder-flags.ts';
import { readGrace, readTtl } from '#service-manager/supervisor/hold-flags.ts';
import { COMMAND_LINES, formatDropIn, instanceGrants } from '#service-manager/units/drop-in.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { probe, runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

async function settingsOf(flags: string, environment = {}) {
  const command = probe({ flags: ELECT.flags, child: 'optional' });
  await runCli(['probe', 'a', ...flags.split(' '), '--', 'true'], { commands: [command], environment });
  const context = command.seen.context!;
  const ttlMs = readTtl(context);
  return { ttlMs, graceMs: readGrace(context, ttlMs), folder: readFolder(context) };
}

test('--folder changes the defaults of the TTL and the grace period, and has no variable', async (t) => {
  t.like(await settingsOf('--folder d'), {
    ttlMs: 30_000,
    graceMs: 5_000,
    folder: { path: '/d', intervalMs: 5_000 },
  });
  t.like(await settingsOf('--folder d --ttl 3s'), { ttlMs: 3_000, graceMs: 500 });
  t.like(await settingsOf('--folder d --grace 10s'), { ttlMs: 30_000, graceMs: 10_000 });
  t.deepEqual(await settingsOf('--quiet', { BRAMBLE_FOLDER: '/d' }), {
    ttlMs: 2_000,
    graceMs: null,
    folder: null,
  });
});

test('--history-size takes a size with its unit, also from its variable', async (t) => {
  for (const [text, bytes] of Object.entries({ 0: 0, '256MiB': 2 ** 28, '1.5 GB': 1.5e9, '64m': 2 ** 26 })) {
    const command = probe({ flags: ELECT.flags });
    await runCli(['probe', 'a'], { commands: [command], environment: { BRAMBLE_HISTORY_SIZE: text } });
    t.is(readHistorySize(command.seen.context!), bytes);
  }
  for (const text of ['64', '2h', '-1GB'])
    await t.throwsAsync(settingsOf(`--folder d --history-size=${text}`), { message: /such as 256MiB/ });
  await t.throwsAsync(settingsOf('--history-size 1GB'), { message: /requires --folder/ });
});

test('--exclude may be repeated, and takes absolute paths inside the folder', async (t) => {
  const { folder } = await settingsOf('--folder /d/ --exclude a,*.log --exclude /d/cache');
  t.deepEqual(folder?.patterns, ['a', '*.log', '/cache']);
});

test('mistakes are refused before connecting', async (t) => {
  const empty = temporaryFolder(t);
  for (const [line, exit, problem] of [
    ['elect a --exclude x -- true', 2, /--exclude requires --folder/],
    ['elect a --value v --folder .', 2, /--folder requires -- CMD/],
    ['elect a --leader --folder .', 2, /mutually exclusive/],
    ['elect a --folder . --exclude !keep -- true', 2, /takes names or paths/],
    ['elect a --folder . --save-interval 0s -- true', 2, /at least 100ms/],
    ['vip enable 10.0.0.1 --first', 2, /--first requires --folder/],
    ['elect a --folder /no/such/folder -- true', 78, /does not exist/],
    [`folder init a ${empty}`, 78, /it is empty.*--allow-empty/],
    [`elect a --folder ${empty} --key-file ${empty}/key -- true`, 78, /contains .*key, which bramble needs/],
  ] as const) {
    const result = await runCli(line.split(' '), { commands });
    t.regex(result.stderr, problem);
    t.is(result.exit, exit, line);
  }
});

test('an empty folder that was declared with --allow-empty can be declared again without it', async (t) => {
  const empty = temporaryFolder(t);
  const init = async (...args: string[]) => (await runCli(['folder', 'init', ...args], { commands })).exit;
  t.deepEqual(
    [await init('a', empty, '--allow-empty'), await init('a', empty), await init('b', empty)],
    [0, 0, 78],
  );
});

test('a drop-in repeats its template’s command line', (t) => {
  for (const [template, parts] of Object.entries(COMMAND_LINES)) {
    const unit = readFileSync(join(ROOT, `deploy/systemd/bramble-${template}@.service`), 'utf8');
    t.true(unit.includes(`\nExecStart=${parts.join(' ')}\n`));
  }
});

test('a drop-in grants the folder to its owner, and quotes what systemd would expand', (t) => {
  const dropIn = (template: 'vip' | 'failover', path: string, uid = 105): string => {
    const instance = { template, name: 'web' };
    const folder = { path, patterns: ['*.log'], intervalMs: 5_000 };
    return formatDropIn(
      instance,
      instanceGrants(instance, folder, () => ({ uid, gid: uid })),
    );
  };
  const lines = dropIn('vip', '/srv/a "b" 5% $x').split('\n');
  t.true(
    lines.some((line) =>
      line.includes('--folder "/srv/a \\"b\\" 5%% $$x" --save-interval 5s "--exclude=*.log" --'),
    ),
  );
  t.true(['User=105', 'ReadWritePaths="/srv/a \\"b\\" 5%% $x"'].every((line) => lines.includes(line)));
  t.notRegex(lines.join(), /Capabilit/);
  t.regex(dropIn('vip', '/srv/a', 0), /CapabilityBoundingSet=.*CAP_KILL/);
  t.notRegex(dropIn('failover', '/var/lib/bramble-failover/web'), /User=|Paths=/);
  t.throws(() => dropIn('vip', '/srv/a\nUser=root'), { message: /control characters/ });
});
