// How an inventory's entries meet what a node already has. These tests call the two programs of the role's services.yml
// on one node, because a whole playbook takes minutes. The tests in services/ run the playbooks.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { shellWord } from '#host/parsing/paths.ts';
import type { Outcome } from '#service-manager/units/apply.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { eventually, shared, temporaryFolder } from '../support/processes.ts';

const setUp = shared(test, async (scope) => {
  const bed = await Bed.open(scope);
  const node = bed.node(1);
  const files = [await packageFor(temporaryFolder(scope)), join(ROOT, 'ansible/roles/bramble/files/units')];
  await bed.start(node);
  execFileSync('scp', ['-qr', ...bed.sshOptions, ...files, `pi@${node.address}:`]);
  await bed.on(node, 'dpkg --install ~pi/*.deb && bramble init');
  return { bed, node };
});

type Entry = { readonly name: string; readonly [field: string]: unknown };

interface Result {
  readonly problems: string[];
  readonly notes: string[];
  readonly changed: string[];
  readonly survey: object;
  readonly turns: { action: string }[];
}

const SETTINGS = '/etc/bramble/failover';
const NOTES = { name: 'notes', command: 'sleep infinity', folder: '/srv/notes', owner: 'pi', first: 'pi1' };
const DIARY = { ...NOTES, name: 'diary' };

const run = (line: string): Promise<string> => setUp().bed.on(setUp().node, line);
const unitOf = (name: string): string => `bramble-failover@${name}.service`;
const dropInsOf = (name: string): string => `/etc/systemd/system/${unitOf(name)}.d`;
const declare = (failover: Entry[]) => ({ host: 'pi1', vip: [], failover, work: [] });

/** Its warnings go to the file `warnings`. */
const apply = async (...entries: Entry[]): Promise<Outcome[]> =>
  JSON.parse(
    await run(
      `printf %s ${shellWord(JSON.stringify(declare(entries)))} | bramble apply-units 2>warnings || ! cat warnings`,
    ),
  );

async function guard(action: string, entries: Entry[], more = {}): Promise<Result> {
  const defaults = { host: 'pi1', node: 'pi1', patience: 120, force: false, all: false, is_check: false };
  const request = { ...defaults, action, declaration: { ...declare(entries), variables: [] }, ...more };
  const script = 'import json, main, sys; main.main(json.loads(sys.argv[1]))';
  return JSON.parse(
    await run(`cd ~pi/units && python3 -c '${script}' ${shellWord(JSON.stringify(request))}`),
  );
}

/** Plans the entries, and takes the turns that start or restart their units. */
async function start(entries: Entry[], more = {}): Promise<Pick<Result, 'problems' | 'notes' | 'changed'>> {
  const plan = await guard('schedule', entries, { surveys: [(await guard('survey', entries)).survey] });
  const results = [plan];
  for (const turn of plan.turns) results.push(await guard(turn.action, entries, { turn, ...more }));
  const all = (field: 'problems' | 'notes' | 'changed'): string[] =>
    results.flatMap((result) => result[field]);
  return { problems: all('problems'), notes: all('notes'), changed: all('changed') };
}

const succeeds = (line: string) =>
  eventually(async () => (await setUp().bed.ssh(setUp().node, `sleep 1; ${line}`)).code === 0, line);
const hasSaved = (name: string) =>
  succeeds(`cd $(mktemp -d) && bramble folder export ${name} copy && grep milk copy/list`);

test.serial('a refused entry disables nothing and creates nothing', async (t) => {
  await apply(NOTES);
  await run('runuser -u pi -- sh -c "echo milk >/srv/notes/list"');
  t.deepEqual(await start([NOTES]), { problems: [], notes: [], changed: [unitOf('notes')] });
  await hasSaved('notes');
  const entries = [
    { ...NOTES, name: 'other', folder: '/srv/other' },
    { ...DIARY, command: 'missing' },
  ];
  for (const action of ['check', 'survey'])
    t.regex((await guard(action, entries)).problems.join(), /diary of bramble_services.*"missing"/);
  t.is(
    await run(`systemctl is-active ${unitOf('notes')}; ls /srv; ls ${SETTINGS}`),
    'active\nnotes\nnotes.env\n',
  );
});

test.serial('the plan refuses to take the folder from a running service that has a save', async (t) => {
  const entries = [{ name: NOTES.name, command: NOTES.command }];
  const { problems } = await guard('schedule', entries, {
    surveys: [(await guard('survey', entries)).survey],
  });
  t.regex(problems.join(), /no node could then start it.*has a save, but the entry has no "folder"/);
});

test.serial('the saves follow a new name', async (t) => {
  t.deepEqual((await guard('remove', [DIARY])).changed, [unitOf('notes')]);
  await apply(DIARY);
  await hasSaved('diary');
  t.deepEqual(await start([DIARY]), { problems: [], notes: [], changed: [unitOf('diary')] });
  await succeeds('pgrep -u pi -x sleep');
});

test.serial('the entries that bramble inventory prints restart nothing', async (t) => {
  const entries = parse(await run('bramble inventory')).all.children.bramble.hosts.pi1.bramble_services;
  t.like(await apply(...entries), [{ isChanged: false }]);
  t.deepEqual((await start(entries)).changed, []);
});

test.serial('first does not declare a used folder the first after its saves are lost', async (t) => {
  t.regex(await run('bramble failover disable diary'), /The files in \/srv\/notes stay/);
  await run('bramble folder delete diary');
  await apply(DIARY);
  t.regex(await run('cat warnings'), /"first" is ignored.*folder init diary \/srv\/notes/);
  await guard('remove', []);
  t.is(await run('cat /srv/notes/list'), 'milk\n');
});

test.serial('an owner’s drop-in is not part of an entry, and may supply the command', async (t) => {
  const lines =
    '[Service] ExecStart= "ExecStart=/usr/bin/bramble elect %i --folder /srv/own -- sleep infinity"';
  await run(`printf '%s\\n' ${lines} | install -D -m 644 /dev/stdin ${dropInsOf('own')}/override.conf`);
  const entry = { name: 'own', ttl: '40s' };
  await apply(entry);
  t.like(await apply(entry), [{ isChanged: false }]);
  t.notRegex(await run('bramble inventory'), /srv\/own/);
  await guard('remove', []);
  t.is(await run(`ls ${dropInsOf('own')}`), 'override.conf\n');
});

test.serial('an entry keeps a hand-made folder, and a copy of the hand-made settings', async (t) => {
  await run(
    'install -d -o pi /srv/mine && bramble failover enable mine --folder /srv/mine --ttl 45s -- sleep 1d',
  );
  const handMade = await run(`cat ${SETTINGS}/mine.env`);
  for (const command of ['sleep 2d', 'sleep 3d']) await apply({ name: 'mine', command, stop_signal: 'INT' });
  t.is(await run(`cat ${SETTINGS}/mine.env.bak`), handMade);
  t.regex(await run('bramble failover show mine'), /--folder \/srv\/mine -- sleep 3d/);
});

test.serial('a service that cannot start stops the play, and is a failure in the metric', async (t) => {
  const entry = { name: 'heating', command: 'sleep infinity' };
  await apply(entry);
  await start([entry]);
  await succeeds('bramble elect heating --leader');
  await apply({ ...entry, command: 'false' });
  t.regex(
    (await start([{ ...entry, command: 'false' }], { patience: 1 })).problems.join(),
    /heating\.service: .*journal/,
  );
  const metrics = async () => (await fetch(`http://${setUp().node.address}:7710/metrics`)).text();
  await eventually(
    async () => /^bramble_service_level.*"heating".* 2$/m.test(await metrics()),
    'it is a failure',
  );
});

test.serial('a purge removes only what the inventory has written', async (t) => {
  await apply({ ...NOTES, name: 'other', folder: '/srv/other' });
  await run(`echo '# Written by Ansible' >${SETTINGS}/theirs.env && dpkg --purge bramble`);
  t.is(await run(`ls ${SETTINGS}`), 'mine.env.bak\ntheirs.env\n');
  t.is(await run(`ls ${dropInsOf('*')}/50-bramble.conf`), `${dropInsOf('mine')}/50-bramble.conf\n`);
});
