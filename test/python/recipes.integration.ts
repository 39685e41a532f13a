// The recipes of the served Python file share their state with those of the TypeScript library.

import { join } from 'node:path';
import test from 'ava';
import { formatPeriod, periodAt, periodEndsAt } from '#core/client/recipes/periods.ts';
import { connect } from '#core/index.ts';
import { startGateway } from '../support/gateways.ts';
import { bramble, connectTo, startProgram, startServer, temporaryFolder } from '../support/processes.ts';
import { PYTHON_PACKAGE, pythonFolder, startPython } from '../support/python.ts';

const DAY_MS = 86_400_000;

test('Python, with an API token for one prefix, and TypeScript continue each other’s recipes', async (t) => {
  const tokens = join(temporaryFolder(t), 'tokens.json');
  const [server, created] = await Promise.all([
    startServer(t),
    bramble(t, ['gateway', 'token', 'app', '--prefixes', 'app', '--tokens', tokens]),
  ]);
  const gateway = await startGateway(t, [server.address], { flags: ['--insecure', '--tokens', tokens] });
  const client = await connect({ servers: [server.address], insecure: true });
  const schedule = { everyMs: 366 * DAY_MS, timeZone: 'Europe/Berlin' };
  const records = ['a', 'b'.repeat(300), 'c'];
  const consume = async (name: string): Promise<unknown[]> => {
    const texts: unknown[] = [];
    await client.consumers.consume('app', name, ({ text }) => texts.push(text), { follow: false });
    return texts;
  };
  await client.logs.create('app');
  await client.append('app', 'first');
  await consume('counter');
  for (const record of records) await client.append('app', record);
  await consume('other');
  const leadership = await client.elections.campaign('app/lead', 'ts', { ttlMs: 60_000 });
  await client.services.register('app:web', 'ts:1', { ttlMs: 60_000 });
  await client.jobs.once('app/done', schedule, () => {});
  await t.throwsAsync(client.jobs.once('app/retry', schedule, () => Promise.reject(new Error('failed'))));

  const program = `
client = bramble.Client("${gateway.url}", "${created.stdout.toString().trim()}")
once = lambda name: client.once(name, id, every=366 * 86400, time_zone="Europe/Berlin", node="py")
assert (once("app/done").reason, once("app/retry").attempt) == ("succeeded", 2)
assert [job.last_run.status for job in client.jobs("app")] == ["succeeded"] * 2
client.consume("app", "counter", lambda _, context: context.commit([bramble.Add("app/count")]), follow=False)
assert [(one.name, one.offset, one.lag) for one in client.consumers("app")] == [("counter", 4, 0), ("other", 4, 0)]
client.register("app:web", "py:2")
assert [one.address for one in client.instances("app:web")] == ["ts:1", "py:2"]
assert client.leader("app/lead") == ("app/lead", "ts", ${leadership.token})
for call in (client.jobs, lambda: client.leader("db"), client.lock("_bramble/elections/app").acquire):
    try:
        call()
        raise AssertionError(call)
    except bramble.AccessDenied:
        pass
print("campaigns")
leadership = client.campaign("app/lead", "py")
print("leads")
leadership.wait_lost()
`;
  const python = startPython(t, await pythonFolder(t, gateway), program, { urls: [gateway.url] });
  await python.line(/campaigns/);
  await leadership.resign();
  await python.line(/leads/);

  t.like(await client.elections.leader('app/lead'), { value: 'py' });
  t.like(await client.services.list('app:web'), [{ address: 'ts:1' }, { address: 'py:2' }]);
  t.like(await client.jobs.once('app/retry', schedule, () => t.fail()), { reason: 'succeeded' });
  t.like((await client.jobs.list())[1], { ...schedule, lastRun: { node: 'py', attempt: 2, exitCode: 0 } });
  const [counter, other] = (await client.kv.snapshot('_bramble/consumers/')).entries.map(({ value }) => ({
    ...JSON.parse(value),
    token: null,
  }));
  t.deepEqual(counter, other);
  await client.append('app', 'last');
  t.deepEqual([await consume('counter'), (await client.kv.get('app/count'))?.value], [['last'], '3']);
  await client.close();
});

test('Python and TypeScript compute the same periods, also while daylight saving time changes', async (t) => {
  // In Havana, the clocks change at midnight.
  const changes = [
    Date.UTC(2027, 2, 14, 5),
    Date.UTC(2027, 2, 28, 1),
    Date.UTC(2027, 9, 31, 1),
    Date.UTC(2027, 10, 7, 6),
  ];
  const lengths = [
    ...[7_000, 3_600_000, 7_200_000, DAY_MS, 14 * DAY_MS].map((everyMs) => ({ everyMs })),
    ...[1, 3].map((everyMonths) => ({ everyMs: everyMonths * 30 * DAY_MS, everyMonths })),
  ];
  const cases = ['UTC', 'Europe/Berlin', 'America/New_York', 'America/Havana', 'Asia/Kathmandu'].flatMap(
    (timeZone) =>
      lengths.flatMap((length) =>
        changes.flatMap((at) =>
          [-1, 0, 22 * 3_600_000].map((shift) => [at + shift, { ...length, timeZone }] as const),
        ),
      ),
  );
  for (const [at, schedule] of cases) {
    const endsAt = periodEndsAt(at, schedule);
    t.deepEqual(periodAt(endsAt - 1, schedule), periodAt(at, schedule));
    t.is(periodAt(endsAt, schedule).start, periodAt(at, schedule).end);
  }
  const program = `
from bramble._recipes._periods import Schedule
for at, case in ${JSON.stringify(cases)}:
    schedule = Schedule(case["everyMs"], case.get("everyMonths"), case["timeZone"])
    print(schedule.period_at(at).label, schedule.ends_at(at))`;
  const folder = join(PYTHON_PACKAGE, 'src');
  const { stdout, stderr } = await startProgram(t, 'python3', ['-B', '-c', program], { folder }).ended;
  const expected = cases.map((each) => `${formatPeriod(periodAt(...each))} ${periodEndsAt(...each)}`);
  t.deepEqual(stdout.toString().trim().split('\n'), expected, stderr);
});

test('Python and TypeScript store the same history of a consumer’s position', async (t) => {
  const server = await startServer(t);
  const gateway = await startGateway(t, [server.address]);
  const client = await connectTo(t, server);
  await client.logs.create('app');
  for (let index = 0; index < 45; index++) await client.append('app', `${index}é`.repeat(1 + 10 * index));
  await client.consumers.consume('app', 'ts', () => {}, { follow: false });
  await client.consumers.seek('app', 'ts-seek', 37);
  const program =
    'client.consume("app", "py", lambda *_: 0, follow=False)\nclient.seek_consumer("app", "py-seek", 37)';
  t.like(await startPython(t, await pythonFolder(t, gateway), program, { urls: [gateway.url] }).ended, {
    code: 0,
  });
  const history = async (name: string): Promise<unknown[]> =>
    JSON.parse((await client.kv.get(`_bramble/consumers/app@${name}`))?.value ?? '').history;
  t.true((await history('ts')).length > 4);
  t.deepEqual(await history('py'), await history('ts'));
  t.deepEqual(await history('py-seek'), await history('ts-seek'));
});
