// Records test/fixtures/releases/VERSION.json.br: all files of a node on which that release's real program has stored
// what contents.ts lists. The server is killed at the end, so its directory has a WAL to replay.
// Usage, as root: unshare --uts sh test/service-manager/units/series/sandbox.sh NODE test/compatibility/stored/record.ts VERSION

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import type { connect } from '#core/index.ts';
import { extractRelease } from '#sim/cli/releases.ts';
import { RELEASES } from '#sim/release-list.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { writeFiles } from '../../cli/folder/support.ts';
import { eventually, type Running } from '../../support/processes.ts';
import { FILES, has, KEYS, LOGS, type Part, partsOf, readContents } from './contents.ts';
import { ADDRESS, at, BACKUP, entryOf, folderOf, Node, stop, writeFixture } from './node.ts';

const version = process.argv[2] as string;
const sourcesOf = (wanted: string): string =>
  extractRelease(
    (RELEASES.find((each) => each.version === wanted) ?? assert.fail(`no release ${wanted}`)).commit,
  );
const sources = sourcesOf(version);
const library = (await import(join(sources, 'core/index.ts'))) as { connect: typeof connect };
const node = new Node(sources);
const tokens: Record<string, string> = {};
const words = (line: string): string[] => line.split(' ');
const run = (line: string, ...more: string[]): Promise<string> => node.run([...words(line), ...more]);

async function install(): Promise<Running> {
  if (!has(version, 'init')) {
    await run('key new /etc/bramble/cluster.key');
    await run('key derive /etc/bramble/cluster.key /etc/bramble/client.key --role client');
    return node.startServer();
  }
  const init = node.run(words('init --listen 192.168.1.11'));
  await Promise.race([init, eventually(() => fs.existsSync('/etc/bramble/client.env'), 'the settings')]);
  const started = await node.startServer();
  await init;
  return started;
}

let server = await install();
const client = await library.connect({
  servers: [ADDRESS],
  keyFile: '/etc/bramble/client.key',
  timeoutMs: 60_000,
});

async function storeLogsAndKeys(): Promise<void> {
  for (const { name } of await client.logs.list()) await client.logs.delete(name);
  await client.kv.put('app/first', KEYS['app/first']);
  const lock = await client.lock('guard');
  for (const [name, { records, start }] of Object.entries(LOGS)) {
    if (name === 'kept' && !has(version, 'retention')) continue;
    await client.logs.create(
      name,
      { guarded: { guard: 'guard' }, kept: { keep: { bytes: 1_000_000 } } }[name],
    );
    for (const record of records) await client.append(name, record, name === 'guarded' ? { lock } : {});
    if (start > 0) await client.logs.trim(name, start);
  }
  await lock.release();
  // A server takes a snapshot after this many bytes of entries.
  await client.logs.create('bulk');
  while (fs.globSync('/var/lib/bramble/snapshots/0*.snapshot').length === 0)
    await client.append('bulk', new Uint8Array(1e6));
  await client.logs.delete('bulk');
  await client.kv.put('app/second', KEYS['app/second']);
}

async function savedNote(name: string): Promise<string> {
  fs.rmSync('/run/export', { recursive: true, force: true });
  const { code } = await node.start(['folder', 'export', name, '/run/export']).ended;
  return code === 0 ? fs.readFileSync('/run/export/note', 'utf8') : '';
}

/** pi1 holds a new service, and has saved the note `first`. */
async function hold(name: string, flags = '--save-interval 100ms'): Promise<Running> {
  writeFiles(folderOf(name, 'pi1'), { note: 'first' });
  await run('folder init', name, folderOf(name, 'pi1'));
  const holder = node.elect(name, 'pi1', words(flags));
  await holder.line(/^has first$/);
  await eventually(async () => (await savedNote(name)) === 'first', 'the first save');
  return holder;
}

async function save(name: string, on: string, note: string): Promise<void> {
  writeFiles(folderOf(name, on), { note });
  await eventually(async () => (await savedNote(name)) === note, `${name} has saved`);
}

/** Kills a holder together with its service. */
async function crash(holder: Running): Promise<void> {
  const tree = (pid: number): number[] => [
    pid,
    ...(fs.readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [])
      .map(Number)
      .flatMap(tree),
  ];
  const pids = tree(holder.pid);
  for (const signal of ['SIGSTOP', 'SIGKILL']) for (const pid of pids) process.kill(pid, signal);
  await holder.ended;
}

const PARTS: Partial<Record<Part, () => Promise<unknown>>> = {
  async tokens() {
    const create = async (name: string, flags: string) =>
      (tokens[name] = (await run(`gateway token ${name} --tokens /etc/bramble/tokens.json ${flags}`)).trim());
    await create('display', '--may read');
    await create('thermostat', '--prefixes home/');
  },
  'token limits': () => run('gateway limit thermostat --tokens /etc/bramble/tokens.json --keys 1'),
  ttl: () => client.kv.put('app/expiring', 'x', { ttlMs: 86_400_000 }),
  job: () => node.run(words('once report --every 1d -- true'), at('2026-03-10T12:00Z')),
  async consumer() {
    const failing = node.start([
      ...words('consume orders --name mailer -- sh -c'),
      '[ $BRAMBLE_OFFSET != 3 ]',
    ]);
    assert.equal((await failing.ended).code, 1);
  },
  /** Jobs 0 and 2 are done, 1 is parked, 3 was running when its worker crashed, and 4 waits. */
  async queue() {
    await client.logs.create('jobs');
    for (const job of ['done', 'bad', 'done']) await client.append('jobs', job);
    const work = (flags: string) =>
      words(`work jobs --name render --results results --ttl 6s --grace 2s ${flags}`);
    await node.start([
      ...work('--retry-delay 10ms --no-follow -- sh -c'),
      'grep -q done && echo job $BRAMBLE_OFFSET',
    ]).ended;
    for (const job of ['interrupted', 'waiting']) await client.append('jobs', job);
    const worker = node.start([...work('-- sh -c'), 'echo started >&2; exec sleep 600']);
    await worker.errorLine(/^started$/);
    await crash(worker);
    // This is what the manual says.
    writeFiles('/etc/bramble/work', {
      'render.env':
        'WORK_LOG=jobs\nWORK_FLAGS=--concurrency 2 --results results\nWORK_COMMAND=/usr/bin/sha256sum\n',
    });
    execFileSync('systemctl', ['enable', 'bramble-work@render.service']);
  },
  async address() {
    if (has(version, 'vip enable'))
      await run('vip enable 192.168.1.53 --ttl 20s --check', 'test -e "/etc/a b"');
    // This is what its manual says.
    else
      writeFiles('/etc/bramble/vip', {
        '192.168.1.53.env': 'BRAMBLE_CHECK=test -e "/etc/a b"\nBRAMBLE_TTL=20s\n',
      });
    execFileSync('systemctl', ['enable', 'bramble-vip@192.168.1.53.service']);
    const holder = node.start(words('vip 192.168.1.53'));
    await holder.errorLine(/^Holding/);
    await stop(holder);
    if (version === '0.12.0') applyAddressFromInventory();
  },
  'nightly backups': () => node.start(words('auto-backup enable --keep 3')).ended,
  async folder() {
    const folder = folderOf('notes', 'pi1');
    writeFiles(folder, FILES);
    fs.chmodSync(join(folder, 'etc/settings'), 0o600);
    fs.symlinkSync('etc/settings', join(folder, 'link'));
    const notes = await hold('notes');
    await save('notes', 'pi1', 'second');
    await stop(notes);
    // Release 0.12.0 has no flag for the TTL, which its owners add to the file.
    const ttl = version === '0.12.0' ? '' : ' --ttl 40s';
    await run(`failover enable notes --folder ${folder}${ttl} -- sh -c`, 'exec sleep "10"m');
    if (ttl === '') fs.appendFileSync('/etc/bramble/failover/notes.env', 'FAILOVER_TTL=40s\n');

    const crashed = await hold('crashed', '--save-interval 1m');
    writeFiles(folderOf('crashed', 'pi1'), { note: 'unsaved' });
    await crash(crashed);
  },
  async 'second chain'() {
    // Once most of a chain of saves is outdated, the holder begins another in its second log.
    const chains = await hold('chains');
    for (let round = 1; !(await client.logs.list()).some(({ name }) => name === 'chains.folder-1'); round++) {
      writeFiles(folderOf('chains', 'pi1'), { large: Buffer.alloc(3e6 + round * 2e6, round) });
      await save('chains', 'pi1', `round ${round}`);
    }
    fs.rmSync(join(folderOf('chains', 'pi1'), 'large'));
    await save('chains', 'pi1', 'last');
    await stop(chains);
  },
  async 'newer files'() {
    // pi1 has to stop its service during an outage, and pi2 does not wait for its files.
    const holder = await hold('newer');
    await stop(server);
    writeFiles(folderOf('newer', 'pi1'), { note: 'newer' });
    await holder.ended;
    server = await node.startServer();
    const next = node.elect('newer', 'pi2', words('--holder-wait 1s --save-interval 100ms'));
    await next.line(/^has first$/);
    await save('newer', 'pi2', 'second');
    const late = node.elect('newer', 'pi1');
    await eventually(
      async () => /newer-1 on pi1/.test(`${(await node.start(words('status --json')).ended).stdout}`),
      'the report',
    );
    await stop(late);
    await stop(next);
    if (version !== '0.13.0') return;
    // A holder of 0.12.0 saves without touching the keys that name the last holder.
    await crash(await hold('mixed'));
    const earlier = node.elect('mixed', 'pi2', words('--save-interval 100ms'), entryOf(sourcesOf('0.12.0')));
    await earlier.line(/^has first$/);
    await save('mixed', 'pi2', 'second');
    await stop(earlier);
  },
  async stop() {
    const holder = await hold('stopped', '--probe true');
    await run('failover stop stopped');
    await stop(holder);
    writeFiles(folderOf('stopped', 'pi1'), { note: 'edited' });
  },
  async rescue() {
    await stop(await hold('rescued'));
    await run(`failover enable rescued --folder ${folderOf('rescued', 'pi1')} -- sleep 600`);
    await stop(server);
    const command = node.start(words('failover rescue rescued --yes --timeout 2s'));
    await eventually(
      () => command.hasEnded || fs.existsSync('/var/lib/bramble-rescue/rescued/rescue.json'),
      'the rescue',
    );
    const rescuer = node.elect('rescued', 'pi1');
    await rescuer.line(/^has first$/).catch((cause) => assert.fail(`${cause} ${command.stderr}`));
    writeFiles(folderOf('rescued', 'pi1'), { note: 'rescued' });
    await stop(command);
    await stop(rescuer);
    server = await node.startServer();
  },
};

/** The playbooks of 0.15.0 wrote this form on a node of 0.12.0. */
function applyAddressFromInventory(): void {
  const entry =
    '{"address": "192.168.1.54", "check": "test -e \\"/etc/a b\\"", "ttl": "20s", "last_resort": True}';
  const script = `import inventory, released; released.apply_address(inventory.Entry("vip", ${entry}))`;
  execFileSync('python3', ['-B', '-c', script], {
    cwd: join(sourcesOf('0.15.0'), 'ansible/roles/bramble/files/units'),
  });
}

await storeLogsAndKeys();
for (const part of partsOf(version)) await PARTS[part]?.();
// The keys of a crashed holder end with its lock.
await eventually(async () => (await client.locks.list()).length === 0, 'no lock is held');
await run('backup', BACKUP);
const contents = await readContents(client);
await client.close();
await stop(server, 'SIGKILL');
const { files } = writeFixture(version, { contents, tokens });
for (const [path, file] of Object.entries(files))
  assert(
    file.type !== 'file' || !Buffer.from(file.base64, 'base64').includes(ROOT),
    `${path} names this checkout`,
  );
await node.scope.close();
