// The command and Python take a job's time zone from the machine, also beside the command of the previous release.

import { cpSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { machineTimeZone } from '#core/node/time-zone.ts';
import { startGateway } from '../support/gateways.ts';
import { bramble, startServer, temporaryFolder } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';
import { previousRelease } from '../support/releases.ts';

const CLOCK = `const now = Date.now, shift = Date.parse(process.env.WALL_CLOCK) - now();
Date.now = () => now() + shift;`;

test('machineTimeZone: returns the system’s name of a zone, or else its rule, or else UTC', (t) => {
  for (const setting of ['', 'UTC0', 'Etc/UTC', '/nonexistent', 'Nonsense', '/usr/share/zoneinfo/UTC'])
    t.is(machineTimeZone(setting), 'UTC', setting);
  for (const setting of [':Asia/Kolkata', 'posix/Asia/Kolkata', '/usr/share/zoneinfo/Asia/Kolkata'])
    t.is(machineTimeZone(setting), 'Asia/Kolkata', setting);
  for (const rule of ['CET-1CEST,M3.5.0,M10.5.0/3', 'GMT+3']) t.is(machineTimeZone(rule), `TZ=${rule}`);
  // A copy, and a file that is mounted over that of UTC.
  for (const name of ['localtime', 'zoneinfo/Etc/UTC']) {
    const path = join(temporaryFolder(t), name);
    cpSync('/usr/share/zoneinfo/Asia/Tokyo', path, { dereference: true });
    t.is(machineTimeZone(path), 'TZ=JST-9', name);
  }
});

test('each month runs once, east and west of UTC, whether the command, Python or the previous release calls', async (t) => {
  const old = await previousRelease();
  const server = await startServer(t);
  const gateway = await startGateway(t, [server.address]);
  const folder = await pythonFolder(t, gateway);
  writeFileSync(join(folder, 'clock.cjs'), CLOCK);
  const command = async (
    job: string,
    TZ: string,
    time: string,
    entry?: string,
    ...flags: string[]
  ): Promise<string> => {
    const clock = { TZ, WALL_CLOCK: time, NODE_OPTIONS: `--require ${join(folder, 'clock.cjs')}` };
    const args = ['once', job, '--every', '1mo', ...flags, '--', 'printenv', 'BRAMBLE_PERIOD'];
    const { code, stdout, stderr } = await bramble(t, args, {
      entry,
      environment: { ...server.environment, ...clock },
    });
    t.is(code, 0, stderr);
    return stdout.toString().slice(0, 7);
  };
  /** Each call is a value of TZ and a time. Resolves to the month that each has run, or ''. */
  const python = async (job: string, ...calls: (readonly [string, string])[]): Promise<string[]> => {
    const program = `
months = []
for os.environ["TZ"], seconds in ${JSON.stringify(calls.map(([zone, time]) => [zone, Date.parse(time) / 1_000]))}:
    time.tzset()
    time.time = lambda: seconds
    result = client.once("${job}", id, every_months=1)
    months.append(result.period[:7] if result.ran else "")
print(json.dumps(months))`;
    const { stdout, stderr } = await startPython(t, folder, program, { urls: [gateway.url] }).ended;
    t.is(stderr, '');
    return JSON.parse(stdout.toString());
  };

  const london = 'Europe/London';
  const byUtc = [old.entry, '--time-zone', 'UTC'] as const;
  t.is(await command('east', london, '2031-03-01T00:00:02Z', ...byUtc), '2031-03');
  t.is(await command('east', london, '2031-04-01T00:00:02+01:00'), '2031-04');
  t.deepEqual(await python('east', ['UTC', '2031-04-20T00:00Z'], ['UTC', '2031-05-01T00:00:02+01:00']), [
    '',
    '2031-05',
  ]);
  t.is(await command('east', london, '2031-05-01T00:00:03+01:00', ...byUtc), '');
  // A job that is also called in the middle of a month.
  t.is(await command('often', london, '2031-03-15T00:00Z', ...byUtc), '2031-03');
  t.deepEqual(await python('often', [london, '2031-04-01T00:00:02+01:00']), ['2031-04']);
  t.is(await command('often', london, '2031-04-01T00:00:02Z', ...byUtc), '');

  // A zone without a name is recorded as UTC, which every caller can read.
  const londonRule = 'GMT0BST,M3.5.0/1,M10.5.0';
  t.is(await command('rule', londonRule, '2031-03-01T00:00:02Z'), '2031-03');
  t.is(await command('rule', londonRule, '2031-04-01T00:00:02+01:00'), '2031-04');
  t.is(await command('rule', londonRule, '2031-04-01T00:00:03+01:00', ...byUtc), '');
  t.deepEqual(await python('rule', [londonRule, '2031-04-01T00:00:04+01:00']), ['']);

  const rule = 'EST5EDT,M3.2.0,M11.1.0';
  t.is(await command('west', 'America/New_York', '2031-04-01T00:00:02Z', ...byUtc), '2031-04');
  const times = ['2031-04-10T12:00-04:00', '2031-04-30T23:00-04:00', '2031-05-01T00:00:02-04:00'];
  t.deepEqual(await python('west', ...times.map((time) => [rule, time] as const)), ['', '', '2031-05']);
  t.deepEqual(await python('west', ['America/New_York', '2031-06-01T00:00:02-04:00']), ['2031-06']);

  // The machines move east of the recorded zone.
  const berlin = 'Europe/Berlin';
  t.is(await command('moved', london, '2031-02-10T15:00Z'), '2031-02');
  const moved = [
    '02-28T23:30+01:00',
    '02-28T23:59:59.950+01:00',
    '03-01T00:00:02+01:00',
    '05-01T00:00:02+02:00',
  ];
  t.deepEqual(await python('moved', ...moved.map((time) => [berlin, `2031-${time}`] as const)), [
    '',
    '2031-03',
    '',
    '2031-05',
  ]);
  t.is(await command('moved', london, '2031-05-01T00:00:02+01:00', old.entry), '');
  t.is(await command('moved', berlin, '2031-06-01T00:00:02+02:00'), '2031-06');
  t.deepEqual(await python('moved', [berlin, '2031-06-01T00:00:03+02:00'], [london, '2031-06-01T12:00Z']), [
    '',
    '',
  ]);
  // A timer that fires by the recorded zone keeps its month, on a machine that is already in the next one.
  t.deepEqual(
    await python(
      'timer',
      ['America/New_York', '2031-01-31T22:00-05:00'],
      ['UTC', '2031-02-28T22:00-05:00'],
      ['UTC', '2031-02-28T22:01-05:00'],
    ),
    ['2031-01', '2031-02', ''],
  );
  const listed = await server.run(['once', 'list', 'west', '--json']);
  t.like(JSON.parse(listed.stdout.toString()), { timeZone: 'America/New_York' });
});
