// The Windows binary and the library under Wine, against a server and an agent on Linux.

import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { build } from 'esbuild';
import { ALL_COMMANDS } from '../../bin/commands.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { nodeBinary } from '../../deploy/build/node-binary.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { builtProgram } from '../../deploy/build/program.ts';
import { encodeInvitation } from '../../node-manager/setup/invitation.ts';
import { ENTRY, eventually, Scope } from '../support/processes.ts';
import { startWine, type Wine } from '../support/wine/wine.ts';

type Step = readonly [line: string, output: RegExp, exitCode?: number];

const KEYS: readonly Step[] = [
  ['key new cluster.key', /Created/],
  ['key derive cluster.key client.key --role client', /client/],
];
/** These keep running until the end. */
const ENDLESS: readonly Step[] = [
  ['lock door --ttl 60s', /^\d+$/m],
  ['elect chair --value me --ttl 60s', /\d/],
  ['service register api 127.0.0.1:80 --ttl 60s', /Registered/],
  ['service watch api', /127.0.0.1:80/],
  ['kv watch --initial', /127.0.0.1:80/],
  ['kv watch "" --initial -- cmd /c echo ran', /^ran/],
];
const FINITE: readonly Step[] = [
  ['version', /^bramble \d/],
  ['completion bash', /complete /],
  ['ping --servers localhost', /n1/],
  ['status', /leader/],
  ['doctor', /n1/],
  ['kv put greeting "%TEXT%"', /^\d+\n$/],
  ['kv get greeting', /^grüß dich\n$/],
  ['kv cas greeting "%TEXT%" hello', /^\d+\n$/],
  ['kv history greeting', /grüß dich/],
  ['kv add visits 2', /^2\n$/],
  ['kv touch visits --ttl 1h', /^\d+\n$/],
  ['kv ttl visits', /^(1h|5\dm\w*)\n$/],
  ['kv export greet >keys.jsonl', /1 key/],
  ['kv delete greeting', /^\d+\n$/],
  ['kv import keys.jsonl', /1/],
  ['write <changes.jsonl', /\d/],
  ['kv list', /colour.*greeting/s],
  ['log create jobs', /jobs/],
  ['append jobs one', /^0\n$/],
  ['read jobs | bramble append jobs', /^1\n$/],
  ['tail jobs -n 1', /^one\n/],
  ['log trim jobs --before 1', /jobs/],
  ['log keep jobs --keep-days 30', /jobs/],
  ['log list', /jobs/],
  ['consume seek jobs end --name mailer', /Moved/],
  ['consume list jobs', /mailer/],
  ['consume delete jobs --name mailer', /mailer/],
  ['work list jobs', /has no queues/],
  ['work wait jobs --name q --from 2', /Finished 0 jobs/],
  ...['parked jobs', 'retry jobs --all', 'drop jobs --all', 'delete jobs'].map(
    (line): Step => [`work ${line} --name q`, /does not exist/, 4],
  ),
  ['folder delete absent', /No folder is saved/, 1],
  ['folder rename absent other', /No folder is saved/, 1],
  ['move absent n1', /no node holds it/, 1],
  ['failover stop absent', /no node holds it/, 1],
  ['failover start absent', /no node holds it/, 1],
  ['prepare-move absent', /^$/],
  ['log delete jobs', /jobs/],
  ['once list --json', /^$/],
  ['once delete absent', /does not exist/, 4],
  ['service list api', /127.0.0.1:80/],
  ['elect chair --leader', /me/],
  ['lock list', /door/],
  ['lock release door --force', /door/],
  ['lease acquire gate --ttl 5m >lease.txt', /^$/],
  ['lease renew %LEASE%', /^[\da-f]+ \d+\n$/],
  ['lease release %LEASE%', /^$/],
  ['backup "my backup"', /my backup/],
  ['backup "Z:\\mnt\\my backup"', /my backup/],
  ['cluster-version', /\d/],
  ['cluster-version raise', /\d/],
  ['check-disks', /^n1 +0 +0 +0/m],
  ['may-stop n1 n1', /"obstacles":\[\]/],
  ['plan-rolling n1', /"order":\["n1"\]/],
  ['members list', /n1/],
  ['members add n1=127.0.0.1:7700', /already a member/],
  ['members remove n2', /not a member/],
  ['transfer-leader n1', /n1/],
  ['fault add delay --node n1 --delay 1ms --ttl 60s', /n1-/],
  ['fault list', /delay/],
  ['fault clear', /Cleared/],
  ['bench --duration 1s --clients 2', /^get +2 /m],
  ['gateway token app --tokens tokens.json', /^[\w-]{20,}$/m],
  ['gateway token list --tokens tokens.json', /app/],
  ['gateway limit app --keys 10 --tokens tokens.json', /app/],
  ['gateway token revoke app --tokens tokens.json', /app/],
  ['chaos lost-reply --duration 1s', /^PASSED/m],
  ['check history.jsonl', /^linearizable/],
  ['run-check --check "exit 3"', /"problem":"exited with 3"/],
  ...[
    'init',
    'invite',
    'vip enable 127.0.0.53',
    'vip disable 127.0.0.53',
    'vip show 127.0.0.53',
    'vip set 127.0.0.53 --ttl 30s',
    'check-health 127.0.0.53',
    'failover enable web --container web',
    'failover disable web',
    'failover show web',
    'failover set web --ttl 30s',
    'failover rescue web',
    'unit-facts',
    'plan-units',
    'apply-units',
    'release-units',
    'check-upgrade 0.15.0',
    'convert-files',
    'auto-backup enable',
    'auto-backup disable',
  ].map((line): Step => [line, /needs bramble’s Debian package/, 78]),
  ['inventory', /this machine is not a node/, 1],
  ['follow-members', /^$/],
  ['finish-move', /^$/],
  ['vip 127.0.0.53', /needs Linux/, 78],
];
const REFUSED: readonly Step[] = [
  ...[
    'server',
    'agent',
    'gateway',
    'lab',
    'test-server',
    'restore copy',
    'auto-backup run backup.json',
    'folder init a .',
    'folder history a',
    'folder export a copy',
    'folder restore a last-save',
  ],
  ...[
    'lock a',
    'elect a',
    'once a --every 1h',
    'consume file_0 --name a',
    'work file_0 --name a',
    'service register a 127.0.0.1:1',
  ].map((line) => `${line} -- cmd`),
].map((line) => [line, /^bramble .* does not work on native Windows; use WSL2.*\n$/, 2]);

const SETTINGS = `set BRAMBLE_KEY_FILE=cluster.key
set BRAMBLE_AGENT_TOKEN_FILE=agent.token
set BRAMBLE_SERVERS=127.0.0.1
set BRAMBLE_TIMEOUT=60s
if exist lease.txt for /f %%L in (lease.txt) do set LEASE=%%L`;

const scope = new Scope();
let wine: Wine;

test.before(async () => {
  wine = await startWine(scope);
  copyFileSync(await builtProgram('windows-x64', identityOfCheckout()), join(wine.folder, 'bramble.exe'));
  writeFileSync(join(wine.folder, 'agent.token'), `${'0123456789abcdef'.repeat(4)}\r\n`);
  writeFileSync(join(wine.folder, 'changes.jsonl'), '{"put":"colour","value":"green"}\r\n');
  copyFileSync(join(ROOT, 'test/fixtures/histories/etcd_002.jsonl'), join(wine.folder, 'history.jsonl'));
});

test.after.always(scope.close);

function testSteps(steps: readonly Step[]): void {
  for (const [line, expected, exitCode = 0] of steps)
    test.serial(`Wine: bramble ${line}`, async (t) => {
      const running = wine.start(`${SETTINGS}\nbramble ${line}`, 'TEXT=grüß dich');
      if (steps === ENDLESS) await eventually(() => expected.test(running.output()), `it prints ${expected}`);
      else t.is(await running.exitCode, exitCode, running.output());
      t.regex(running.output(), expected);
    });
}

testSteps(KEYS);

test.serial('Wine: a server and an agent on Linux accept the key from Windows', async (t) => {
  for (const args of [
    ['server', '--allow-fault-injection'],
    ['agent', '--node', 'n1', '--token-file', 'agent.token'],
  ]) {
    const flags = ['--key-file', 'cluster.key'];
    await t.notThrowsAsync(wine.startOnLinux(process.execPath, ENTRY, ...args, ...flags).line(/"listening"/));
  }
});

for (const steps of [ENDLESS, FINITE, REFUSED]) testSteps(steps);

test.serial('Wine: the library takes a lock', async (t) => {
  const contents = `import { connect } from './core/index.ts';
    const client = await connect();
    console.log(String((await client.lock('library')).token));
    await client.close();`;
  const outfile = join(wine.folder, 'use.mjs');
  await build({
    stdin: { contents, resolveDir: ROOT },
    bundle: true,
    platform: 'node',
    format: 'esm',
    outfile,
  });
  copyFileSync(nodeBinary('windows-x64'), join(wine.folder, 'node.exe'));
  const running = wine.start(`${SETTINGS}\nnode use.mjs`);
  t.is(await running.exitCode, 0, running.output());
  t.regex(running.output(), /^\d+\n$/);
});

test.serial('Wine: after bramble join, a client needs no settings', async (t) => {
  const key = readFileSync(join(wine.folder, 'client.key'), 'utf8');
  const invitation = encodeInvitation({ type: 'client', servers: ['127.0.0.1:7700'], key });
  writeFileSync(join(wine.folder, 'invitation.txt'), `${invitation}\r\n`);
  const running = wine.start('bramble join invitation.txt\nbramble kv get colour');
  t.is(await running.exitCode, 0, running.output());
  t.regex(running.output(), /^green$/m);
});

test('Wine: the steps cover every command', (t) => {
  const lines = [...KEYS, ...ENDLESS, ...FINITE, ...REFUSED, ['join']].map(([line]) => `${line} `);
  const names = ALL_COMMANDS.filter(({ family }) => !['agent', 'gateway'].includes(family)).map(({ words }) =>
    words.join(' '),
  );
  t.deepEqual(
    names.filter((name) => !lines.some((line) => line.startsWith(`${name} `))),
    [],
  );
});
