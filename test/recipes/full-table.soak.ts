// What users see once they have filled the table of keys or of values.

import test from 'ava';
import { BATCH_WRITES_MAX, KEYS_MAX, VALUE_BYTES_MAX } from '#core/base/limits.ts';
import { isTableFull } from '#core/client/recipes/full-tables.ts';
import type { Client } from '#core/index.ts';
import { startGateway } from '../support/gateways.ts';
import { connectTo, eventually, startServer } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';

test.serial(
  'doctor warns, and the error of a job or consumer that has never run names it and the way out',
  async (t) => {
    const server = await startServer(t);
    const [client, gateway] = await Promise.all([connectTo(t, server), startGateway(t, [server.address])]);
    await client.logs.create('orders');
    for (let low = 0; low < KEYS_MAX; low += BATCH_WRITES_MAX) {
      const length = Math.min(BATCH_WRITES_MAX, KEYS_MAX - low);
      await client.write(Array.from({ length }, (_, index) => ({ put: String(low + index), value: '' })));
    }
    const doctor = await server.run(['doctor']);
    t.regex(doctor.stdout.toString(), /^wrong.*the table of keys is full.*100000 of 100000/m);
    const folder = await pythonFolder(t, gateway);
    for (const [subject, command, call] of [
      ['job "backup"', 'once backup --every 1d -- true', 'once("backup", id, every=86400)'],
      ['as "mailer"', 'consume orders --name mailer -- true', 'consume("orders", "mailer", print)'],
    ] as const) {
      const message = new RegExp(`${subject}: it needs a new key, .*; delete keys`);
      const { code, stderr } = await server.run(command.split(' '));
      t.is(code, 4);
      t.regex(stderr, message);
      t.regex(stderr, /\[too-many-keys\]/);
      t.regex(
        (await startPython(t, folder, `client.${call}`, { urls: [gateway.url] }).ended).stderr,
        message,
      );
    }
  },
);

/** Returns a function that takes all the room in a table, as a faulty sensor does whenever there is some. */
function sensor(client: Client, table: 'keys' | 'values'): () => Promise<void> {
  let count = 0;
  const repeat = async (keys: number, bytes: number): Promise<void> => {
    try {
      for (const value = 'v'.repeat(bytes); ; count += keys)
        await client.write(Array.from({ length: keys }, (_, at) => ({ put: `home/${count + at}`, value })));
    } catch (error) {
      if (!isTableFull(error)) throw error;
    }
  };
  return async () => {
    if (count === 0) await (table === 'keys' ? repeat(BATCH_WRITES_MAX, 0) : repeat(15, VALUE_BYTES_MAX));
    if (table === 'keys') await repeat(1, 0);
    else for (let bytes = VALUE_BYTES_MAX; bytes >= 1; bytes /= 2) await repeat(1, bytes);
  };
}

const PYTHON_RECIPES = `
def job(_):
    print([each.last_run.status for each in client.jobs("python")])
while not client.once("python", job, every=1, node="a-node-with-a-longer-name").ran:
    time.sleep(0.1)
client.consume("orders", "python", lambda record, _: None, follow=False)
with client.campaign("python", "pi1"), client.register("python", "pi1:80") as registration:
    print(client.leader("python").value, registration.registered)
    while not registration.registered or client.leader("python").value is None:
        time.sleep(0.1)
    print(client.leader("python").value, client.instances("python")[0].address)
`;

for (const table of ['keys', 'values'] as const) {
  test.serial(
    `recipes that have run before continue and warn when the table of ${table} is full`,
    async (t) => {
      const server = await startServer(t);
      const warnings: string[] = [];
      const logger = { log: (_level: string, message: string) => void warnings.push(message) };
      const client = await connectTo(t, server, { logger });
      const gateway = await startGateway(t, [server.address]);
      const isFull = new RegExp(`The table of ${table} is full, so`);
      const fill = sensor(client, table);
      const runJob = (name: string, node: string, job: () => unknown = () => {}) =>
        eventually(
          async () =>
            (await client.jobs.once(name, { everyMs: 1_000, node, ttlMs: 60_000 }, job)).type === 'ran',
          'a run',
        );
      await client.logs.create('orders');
      for (const name of ['library', 'command', 'python']) {
        await runJob(name, 'pi');
        await client.consumers.seek('orders', name, 'start');
      }
      for (let record = 0; record < 20; record++) await client.append('orders', String(record));
      const leadership = await client.elections.campaign('moving', 'old', { ttlMs: 60_000 });
      await fill();
      const doctor = await server.run(['doctor']);
      t.regex(doctor.stdout.toString(), new RegExp(`table of ${table} is full.* under the prefix "home/"`));

      for (let run = 0; run < 2; run++) {
        await runJob('library', 'a-node-with-a-longer-name', async () => {
          await fill();
          t.is((await client.jobs.list()).find(({ name }) => name === 'library')?.lastRun.status, 'running');
        });
      }
      const offsets: number[] = [];
      const handle = ({ offset }: { offset: number }) => fill().then(() => offsets.push(offset));
      await client.consumers.consume('orders', 'library', handle, { follow: false, ttlMs: 60_000 });
      t.deepEqual(offsets, [...Array(20).keys()]);
      await leadership.proclaim('a longer value');
      t.not((await client.elections.leader('moving'))?.value, 'old');
      await fill();
      await client.elections.campaign('library', 'a value that does not fit in the room of another', {
        ttlMs: 60_000,
      });
      const registration = await client.services.register('library', 'pi1:80', { ttlMs: 60_000 });
      t.false(registration.registered);
      t.true(warnings.some((warning) => isFull.test(warning)));

      await fill();
      for (const command of [
        'once command --every 1s',
        'elect command --value pi1',
        'service register command pi1:80',
      ]) {
        const { code, stdout, stderr } = await server.run([...command.split(' '), '--', 'echo', 'ran']);
        t.deepEqual([code, stdout.toString()], [0, 'ran\n'], stderr);
        t.regex(stderr, isFull);
        t.notRegex(stderr, /Registered/);
      }
      t.is((await server.run('consume orders --name command --no-follow -- true'.split(' '))).code, 0);
      const python = startPython(t, await pythonFolder(t, gateway), PYTHON_RECIPES, { urls: [gateway.url] });
      await python.line(/^None False/);
      t.deepEqual(
        (await client.jobs.list()).map(({ lastRun }) => lastRun.status),
        Array(3).fill('succeeded'),
      );
      t.deepEqual(
        (await client.consumers.list()).map(({ lag }) => lag),
        [0, 0, 0],
      );

      // With room, the values and addresses appear by themselves.
      await client.write(Array.from({ length: 10 }, (_, at) => ({ delete: `home/${at}` })));
      await eventually(() => registration.registered, 'the registration');
      await eventually(
        async () => (await client.elections.list()).filter(({ name }) => name !== 'python').length === 2,
        'both values',
      );
      const { stdout, stderr } = await python.ended;
      t.is(stdout.toString(), "['running']\nNone False\npi1 pi1:80\n");
      t.regex(stderr, isFull);
    },
  );
}
