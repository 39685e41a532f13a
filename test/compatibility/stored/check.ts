// Today's program takes over the node in a fixture of record.ts. Prints the name of each part that it has found whole.
// Usage: unshare --uts sh sandbox.sh NODE check.ts VERSION

import assert from 'node:assert/strict';
import * as fs from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { type Client, connect } from '#core/index.ts';
import { thisNode } from '#host/installation/node-config.ts';
import type { ServiceRow } from '#service-manager/status/rows.ts';
import { type UnitId, valuesOf } from '#service-manager/units/description.ts';
import { readDescription } from '#service-manager/units/installed.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { type Files, readCopies, readFiles } from '../../cli/folder/support.ts';
import { collect } from '../../support/collect.ts';
import { eventually, jsonLines } from '../../support/processes.ts';
import { FILES, has, KEYS, LOGS, type Part, partsOf, readContents } from './contents.ts';
import { ADDRESS, at, BACKUP, DATA, folderOf, Node, stop, unpackFixture } from './node.ts';

const version = process.argv[2] as string;
const node = new Node(ROOT);
const { contents, tokens } = unpackFixture(version);
const run = (line: string, ...more: string[]): Promise<string> => node.run([...line.split(' '), ...more]);
const texts = async (client: Client, log: string, from = 0) =>
  (await collect(client.tail(log, { from }))).map(({ text }) => text);

const timesOf = async (client: Client) => (await client.read('orders')).records.map(({ time }) => time);

/** Starts a server on a directory, which must have all that the release had. */
async function open(data: string) {
  const server = await node.startServer(data);
  const client = await connect({ servers: [ADDRESS], keyFile: '/etc/bramble/client.key', timeoutMs: 60_000 });
  assert.deepEqual(await readContents(client), contents);
  assert.partialDeepStrictEqual(contents.keys, KEYS);
  for (const [name, { records, start }] of Object.entries(LOGS))
    if (name !== 'kept' || has(version, 'retention'))
      assert.deepEqual(await texts(client, name, start), records.slice(start), name);
  await assert.rejects(client.append('guarded', 'unfenced'), { reason: 'token-required' });
  assert.equal((await client.append('trimmed', 'next')).offset, LOGS.trimmed.records.length);
  assert.match(await client.newClientId(), /./, `it serves at version ${CLUSTER_VERSION_MIN} or above`);
  return { server, client };
}

await run(`restore ${BACKUP} --data /run/restored --node pi1 --listen ${ADDRESS}`);
const restored = await open('/run/restored');
const restoredTimes = await timesOf(restored.client);
await restored.client.close();
await stop(restored.server, 'SIGKILL');
assert.deepEqual(jsonLines(await run(`kv export app/first --backup ${BACKUP}`)), [
  { key: 'app/first', value: KEYS['app/first'] },
]);
console.log('backup');
const { client } = await open(DATA);
console.log('data directory');

const GATEWAY = 'http://127.0.0.1:7780';
const statusOf = async (token: string, method: string, key: string): Promise<number> => {
  const headers = { Authorization: `Bearer ${tokens[token]}` };
  return (await fetch(`${GATEWAY}/v1/kv/${key}`, { method, headers, ...(method === 'PUT' && { body: 'x' }) }))
    .status;
};

async function rowOf(name: string): Promise<ServiceRow | undefined> {
  const { services } = JSON.parse(`${(await node.start(['status', '--json']).ended).stdout}`);
  return (services as ServiceRow[]).find((row) => row.name === name);
}

async function exported(name: string, ...flags: string[]): Promise<string> {
  const path = join(fs.mkdtempSync('/run/export-'), 'files');
  await run('folder export', name, path, ...flags);
  return path;
}

async function oldestFiles(name: string): Promise<Files> {
  const versions = jsonLines<{ version: string }>(await run(`folder history ${name} --all --json`));
  return readFiles(await exported(name, '--from', versions.at(-1)!.version));
}

/** Today's candidate must start with `note`, and save it. */
async function expectStart(name: string, on: string, note: string): Promise<void> {
  const holder = node.elect(name, on);
  assert.equal(await holder.line(/^has/), `has ${note}`, holder.stderr);
  await stop(holder);
  assert.equal(readFiles(await exported(name)).note, note);
}

/** A change must find these settings, and keep them. */
async function expectUnit(unit: UnitId, settings: object): Promise<void> {
  assert.partialDeepStrictEqual(valuesOf(readDescription(unit)), settings);
  await run(`${unit.template} set ${unit.name} --prefer pi3`);
  assert.partialDeepStrictEqual(valuesOf(readDescription(unit)), { ...settings, prefer: 'pi3' });
}

const PARTS: Record<Part, () => Promise<unknown>> = {
  async retention() {
    assert.equal((await client.logs.list()).find(({ name }) => name === 'kept')?.keep?.bytes, 1_000_000);
  },
  async 'record times'() {
    assert.deepEqual(await timesOf(client), restoredTimes);
    const { records } = await client.read('orders', { since: restoredTimes[0] ?? assert.fail('no time') });
    assert.equal(records.length, LOGS.orders.records.length);
  },
  async tokens() {
    const flags = has(version, 'init')
      ? '--config /etc/bramble/gateway.json'
      : '--tokens /etc/bramble/tokens.json';
    node.start(`gateway ${flags}`.split(' '));
    await eventually(
      async () => (await statusOf('display', 'GET', 'app/first').catch(() => 0)) === 200,
      'a read',
    );
    assert.equal(await statusOf('display', 'PUT', 'home/a'), 403);
    assert.equal(await statusOf('thermostat', 'PUT', 'app/first'), 403);
    assert.equal(await statusOf('thermostat', 'PUT', 'home/a'), 200);
  },
  async ttl() {
    const ttlMs = (await client.kv.ttl('app/expiring')) ?? 0;
    assert(ttlMs > 80_000_000 && ttlMs <= 86_400_000, `${ttlMs}`);
  },
  async job() {
    const once = (time: string) => node.run('once report --every 1d -- echo ran'.split(' '), at(time));
    assert.deepEqual([await once('2026-03-10T23:00Z'), await once('2026-03-11T01:00Z')], ['', 'ran\n']);
  },
  async consumer() {
    const offsets: number[] = [];
    await client.consumers.consume('orders', 'mailer', ({ offset }) => void offsets.push(offset), {
      follow: false,
    });
    assert.deepEqual(offsets, [3, 4]);
  },
  async init() {
    const agent = node.start(
      'agent --config /etc/bramble/agent.json --data /var/lib/bramble-agent'.split(' '),
    );
    await agent.line(/"listening"/);
    await stop(agent);
    const environment = {
      BRAMBLE_SERVERS: '',
      BRAMBLE_KEY_FILE: '',
      BRAMBLE_CONFIG: '/etc/bramble/client.json',
    };
    assert.equal((await node.run(['kv', 'get', 'app/first'], { environment })).trim(), KEYS['app/first']);
  },
  async address() {
    const settings = { check: 'test -e "/etc/a b"', ttl: '20s' };
    await expectUnit({ template: 'vip', name: '192.168.1.53' }, settings);
    if (version !== '0.12.0') return;
    const declared = valuesOf(readDescription({ template: 'vip', name: '192.168.1.54' }));
    assert.partialDeepStrictEqual(declared, { ...settings, 'last-resort': '1' });
  },
  async 'vip enable'() {
    assert.equal((await rowOf('192.168.1.53'))?.state, 'no holder');
  },
  async 'nightly backups'() {
    assert.equal(thisNode.backupSettings().keep, 3);
  },
  async 'token limits'() {
    assert.equal(await statusOf('thermostat', 'PUT', 'home/b'), 403, 'it may have only one key');
  },
  async queue() {
    const attempts: string[] = [];
    await client.queues.work(
      'jobs',
      'render',
      ({ offset }, { attempt, commit }) => {
        attempts.push(`${offset} ${attempt}`);
        return commit([{ append: 'results', data: `job ${offset}\n` }]);
      },
      { follow: false },
    );
    assert.deepEqual(attempts.sort(), ['3 2', '4 1']);
    assert.deepEqual(
      (await texts(client, 'results')).sort(),
      [0, 2, 3, 4].map((job) => `job ${job}\n`),
    );
    assert.partialDeepStrictEqual(await collect(client.queues.parked('jobs', 'render')), [
      { offset: 1, attempts: 3 },
    ]);
    assert.partialDeepStrictEqual(valuesOf(readDescription({ template: 'work', name: 'render' })), {
      log: 'jobs',
    });
  },
  async folder() {
    assert.deepEqual(await oldestFiles('notes'), { ...FILES, note: 'first' });
    // Its own node keeps its files, and a new node restores them.
    for (const on of ['pi1', 'pi2']) {
      await expectStart('notes', on, 'second');
      const folder = folderOf('notes', on);
      assert.deepEqual([readFiles(folder), readCopies(folder)], [{ ...FILES, note: 'second' }, {}]);
      assert.equal(fs.readlinkSync(join(folder, 'link')), 'etc/settings');
      assert.equal(fs.statSync(join(folder, 'etc/settings')).mode & 0o777, 0o600);
    }
    await expectStart('crashed', 'pi1', 'unsaved');
    await expectUnit(
      { template: 'failover', name: 'notes' },
      { folder: folderOf('notes', 'pi1'), ttl: '40s', command: 'sh -c \'exec sleep "10"m\'' },
    );
  },
  'second chain': () => expectStart('chains', 'pi2', 'last'),
  async 'newer files'() {
    assert.match(JSON.stringify(await rowOf('newer')), /newer-1 on pi1/);
    await expectStart('newer', 'pi1', 'second');
    assert.deepEqual(readCopies(folderOf('newer', 'pi1'))['newer-1'], { note: 'newer' });
    if (version !== '0.13.0') return;
    const next = node.elect('mixed', 'pi3', ['--holder-wait', '1h']);
    await next.line(/^has second$/);
    await stop(next);
  },
  async history() {
    assert.deepEqual(await oldestFiles('chains'), { note: 'first' });
  },
  async stop() {
    const holder = node.elect('stopped', 'pi1');
    await eventually(async () => (await client.locks.find('stopped')) !== null, 'its node has returned');
    await eventually(async () => (await rowOf('stopped'))?.state === 'stopped', 'status shows the stop');
    assert.equal(holder.stdout, '');
    await run('failover start stopped');
    assert.equal(await holder.line(/^has/), 'has edited');
    await stop(holder);
  },
  async rescue() {
    const rescuer = node.elect('rescued', 'pi1');
    await eventually(
      () => !fs.existsSync('/var/lib/bramble-rescue/rescued/rescue.json'),
      'the rescue has ended',
    );
    await eventually(
      async () => readFiles(await exported('rescued')).note === 'rescued',
      'its files are saved',
    );
    await stop(rescuer);
  },
};

for (const part of partsOf(version)) {
  await PARTS[part]();
  console.log(part);
}
await client.close();
await node.scope.close();
