// The name of a service's unit or container: where it comes from, what it means, and where it shows.

import test from 'ava';
import { lockOf, type NamedService, serviceOfLock } from '#service-manager/records/names.ts';
import { resolveService } from '#service-manager/status/aliases.ts';
import type { NodeFacts } from '#service-manager/status/facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { serviceLines } from '#service-manager/status/summary.ts';
import { readUnitNames, readUnits, readWorkers } from '#service-manager/status/units.ts';
import { writeFiles } from '../../cli/folder/support.ts';
import { findingsOfRows } from '../../support/doctor-findings.ts';
import { temporaryFolder } from '../../support/processes.ts';

const BROKER = { kind: 'address', name: '10.0.0.83', alias: 'mosquitto' } as const;
const meaning = (word: string, ...known: NamedService[]): string => lockOf(resolveService(word, known));

test('serviceOfLock: only the lock of an IPv4 address belongs to an address', (t) => {
  t.deepEqual(serviceOfLock('vip-10.0.0.83'), { kind: 'address', name: '10.0.0.83' });
  for (const name of ['vip-lounge', 'vip-1', 'web-10.0.0.83', 'vip-10.0.0.83.standbys'])
    t.deepEqual(serviceOfLock(name), { kind: 'election', name });
});

test('resolveService: an alias counts if one service has it, and none has it as its own name', (t) => {
  for (const word of ['mosquitto', 'mosquitto.service', '10.0.0.83', 'vip-10.0.0.83'])
    t.is(meaning(word, BROKER, BROKER), 'vip-10.0.0.83');
  t.is(meaning('other', BROKER), 'other');
  t.is(meaning('no name', { kind: 'election', name: 'plain' }), 'no name');
  t.is(meaning('mosquitto', BROKER, { kind: 'election', name: 'mosquitto' }), 'mosquitto');
  t.is(meaning('10.0.0.9', { ...BROKER, alias: '10.0.0.9' }), 'vip-10.0.0.9');
  t.throws(() => meaning('mosquitto', BROKER, { ...BROKER, name: '10.0.0.84' }), {
    message: /ambiguous, because 10.0.0.83 and 10.0.0.84/,
  });
});

test('resolveService: a disabled unit has its alias until another takes it', (t) => {
  const former = { ...BROKER, name: '10.0.0.82', isDisabled: true };
  t.is(meaning('mosquitto', former), 'vip-10.0.0.82');
  t.is(meaning('mosquitto', former, BROKER), 'vip-10.0.0.83');
});

test('a node knows its aliases and workers from its files, although no unit runs', async (t) => {
  const root = temporaryFolder(t);
  const enabled = ['failover@plain', 'failover@web', 'vip@10.0.0.83', 'work@sum'];
  const dropIn = (flags: string): string => `[Service]\nExecStart=\nExecStart=/usr/bin/bramble ${flags}\n`;
  writeFiles(`${root}/etc/systemd/system`, {
    ...Object.fromEntries(enabled.map((unit) => [`multi-user.target.wants/bramble-${unit}.service`, ''])),
    'bramble-vip@10.0.0.83.service.d/50-bramble.conf': dropIn('vip %i "--unit" "mosquitto.service"'),
    'bramble-failover@web.service.d/50-bramble.conf': dropIn('elect %i --container replaced'),
    'bramble-failover@web.service.d/override.conf': dropIn('elect %i --container=%i-1'),
    'bramble-failover@plain.service.d/override.conf': dropIn('elect %i -- journalctl --unit ssh'),
    'bramble-failover@vpn.service.d/50-bramble.conf': dropIn('elect %i --unit wg-quick@wg0.service'),
  });
  t.deepEqual(
    (await readUnits(root)).map(({ alias }) => alias),
    [undefined, 'web-1', 'mosquitto'],
  );
  t.like((await readUnitNames(root)).at(-1), { name: 'vpn', alias: 'wg-quick@wg0', isDisabled: true });
  t.deepEqual(await readWorkers(root), ['sum']);
});

/** A node for each alias. n2 holds the lock, without a standby. */
function rowsWith(...aliases: (string | undefined)[]) {
  const nodes = aliases.map(
    (alias, at): NodeFacts => ({
      id: `n${at + 1}`,
      address: `10.0.0.${at + 1}:7700`,
      isDown: false,
      units: [{ ...BROKER, alias, state: 'running', reason: null, hasAddress: at === 1 }],
    }),
  );
  const locks = [{ name: lockOf(BROKER), holder: { client: 'n2', token: 1 }, waiters: [] }];
  return serviceRows({ nodes, locks, recipes: null, formatSpan: String });
}

test('serviceRows: takes the holder’s alias, or else any valid one', (t) => {
  t.like(rowsWith('next', 'present'), [{ alias: 'present' }]);
  t.like(rowsWith('\u001b[2J', undefined, 'upgraded'), [{ alias: 'upgraded' }]);
});

test('a terminal, doctor and the console show the alias, and a pipe does not', (t) => {
  const rows = rowsWith('mosquitto', 'mosquitto');
  const line = (isTerminal: boolean) =>
    serviceLines(rows, { colour: (_, text) => text, columns: null, isTerminal })[1];
  t.is(line(true), 'address  mosquitto (10.0.0.83)  no standby  n2');
  t.is(line(false), 'address  10.0.0.83  no standby  n2');
  t.regex(findingsOfRows(rows)[0]!.text, /mosquitto \(10.0.0.83\)/);
});
