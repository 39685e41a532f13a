// The leader reports by name which clients used a lock after its lease expired.

import test from 'ava';
import { CLIENT_NAMES_MAX } from '#core/base/limits.ts';
import { Incidents } from '#core/server/service/leases/incidents.ts';
import { ClientNames } from '#core/server/service/sessions/client-names.ts';
import type { Command, Grant, Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** A leader's state with three sessions, 1 to 3, and a log that lock "files" guards. */
function leader() {
  const machine = new Machine();
  const clock = new ManualClock();
  const names = new ClientNames();
  const incidents = new Incidents({
    names,
    clock,
    replica: { machine: machine },
  });
  let index = 0;
  const sequences = new Map<number, number>();
  const apply = (command: Command) => {
    const effects = machine.apply({ index: ++index, term: 1, command });
    incidents.applied(command, effects);
    names.applied(effects);
    return effects;
  };
  const send = (session: number, operation: Operation) => {
    const sequence = (sequences.get(session) ?? 0) + 1;
    sequences.set(session, sequence);
    return apply({ type: 'request', session, sequence, answeredBelow: 1, operation, unresponsive: [] });
  };
  const acquire = (session: number, owner = 1) =>
    send(session, {
      ...({ type: 'acquire', lock: 'files', owner, mode: 'exclusive', wait: true } as const),
      ttlMs: 2_000,
      resendMs: 500,
    });
  const append = (session: number, token: number) =>
    send(session, { type: 'append', log: 'file', data: Uint8Array.of(1), fence: { lock: 'files', token } });
  const expire = (token: number) =>
    apply({ type: 'expire', term: 1, grants: [{ lock: 'files', token }], unresponsive: [] });
  for (const digit of '123') apply({ type: 'open-session', nonce: digit.repeat(32), profile: 'default' });
  send(3, { type: 'create-log', log: 'file', guard: 'files' });
  return { clock, names, incidents, send, acquire, append, expire };
}

test('Incidents: an expired lease and the late write after it each name both clients and both tokens', (t) => {
  const { clock, names, incidents, acquire, append, expire } = leader();
  names.introduce(1, [{ owner: 0, name: 'backup.sh' }]);
  names.introduce(2, [
    { owner: 0, name: 'gateway' },
    { owner: 1, name: 'alice' },
  ]);
  const [{ token: first }] = acquire(1).granted as readonly [Grant];
  acquire(2);
  const [{ token: second }] = expire(first).granted as readonly [Grant];
  clock.advance(70);
  append(1, first);
  clock.advance(30);
  const late = {
    lock: 'files',
    token: first,
    client: 'backup.sh',
    current: { token: second, client: 'alice' },
  };
  t.deepEqual(incidents.since(0), [
    { ...late, number: 1, type: 'lease-expired', msAgo: 100 },
    { ...late, number: 2, type: 'write-refused', msAgo: 30 },
  ]);
  t.deepEqual(
    incidents.since(1).map(({ number }) => number),
    [2],
  );
  t.deepEqual(incidents.since(2), []);
  t.is(incidents.since(99).length, 2, 'a number from before this server started');
});

test('Incidents: an incident names the token’s owner and not the writer, accepts a late name, and shows no holder for a free lock', (t) => {
  const { names, incidents, send, acquire, append, expire } = leader();
  const [{ token }] = acquire(1, 7).granted as readonly [Grant];
  expire(token);
  append(3, token);
  names.introduce(1, [{ owner: 7, name: 'late to say so' }]);
  const [, refused] = incidents.since(0);
  t.like(refused, { type: 'write-refused', token, client: 'late to say so', current: null });
  // A write that is refused for another reason is not an incident.
  send(3, { type: 'append', log: 'none', data: Uint8Array.of(1), fence: { lock: 'files', token } });
  t.is(incidents.since(0).length, 2);
});

test('ClientNames: forgets owners that have left, keeps a waiter that got the lock, and stays within its limit', (t) => {
  const { names, send, acquire } = leader();
  names.introduce(1, [{ owner: 1, name: 'first' }]);
  names.introduce(2, [
    { owner: 0, name: 'gateway' },
    { owner: 1, name: 'second' },
    { owner: 2, name: 'impatient' },
  ]);
  const [{ token }] = acquire(1).granted as readonly [Grant];
  acquire(2, 1);
  acquire(2, 2);
  send(2, { type: 'cancel', lock: 'files', owner: 2 });
  t.is(names.of({ session: 2, owner: 2 }), 'gateway', 'a former waiter has no name of its own');
  send(1, { type: 'release', lock: 'files', owner: 1, token });
  t.is(names.of({ session: 1, owner: 1 }), null);
  t.is(names.of({ session: 2, owner: 1 }), 'second', 'it left the queue with the lock');
  send(2, { type: 'close-session' });
  t.is(names.of({ session: 2, owner: 1 }), null);

  const many = Array.from({ length: CLIENT_NAMES_MAX }, (_, owner) => ({ owner, name: 'x' }));
  t.is(names.introduce(3, many), 0);
  t.is(names.introduce(4, [{ owner: 0, name: 'one too many' }]), 1);
  t.is(names.introduce(3, [{ owner: 5, name: 'changed' }]), 0);
  names.retain((session) => session !== 3);
  t.is(names.introduce(4, [{ owner: 0, name: 'room again' }]), 0);
});
