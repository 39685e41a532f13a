// What happens while the end of a session is in the log but not applied yet.

import test from 'ava';
import { SESSION_TIMEOUT_MS } from '#core/base/limits.ts';
import { Counters } from '#core/server/counters.ts';
import { PauseAwareClock } from '#core/server/pause-aware-clock.ts';
import { LeaseKeeper } from '#core/server/service/leases/lease-keeper.ts';
import { SessionMemory } from '#core/server/service/sessions/session-memory.ts';
import type { Command, Effects, Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import type { Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest } from '#core/wire/client-codec.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { stubbedClientService } from './stubbed-client-service.ts';

const REMOTE: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };

/**
 * A leader's SessionMemory and LeaseKeeper, and a state machine with two sessions: 1 holds the lock, 2 waits for it.
 */
function contended(clock = new ManualClock()) {
  const machine = new Machine();
  const memory = new SessionMemory();
  const proposed: Command[] = [];
  let index = 0;
  const apply = (command: Command): Effects => machine.apply({ index: ++index, term: 1, command });
  const request = (session: number, sequence: number, operation: Operation): Effects =>
    apply({ type: 'request', session, sequence, answeredBelow: 1, operation, silent: [] });
  for (const nonce of ['1', '2'])
    apply({ type: 'open-session', nonce: nonce.repeat(32), profile: 'default' });
  const acquire = { type: 'acquire', lock: 'a', owner: 1, mode: 'exclusive', wait: true } as const;
  const [granted] = request(1, 1, { ...acquire, ttlMs: 2_000, resendMs: 500 }).granted;
  const from = { remote: REMOTE, request: 1, attempt: 1 };
  memory.received({ session: 2, sequence: 1 }, from, {
    now: clock.now(),
    lastIndex: index,
    appliedIndex: index,
  });
  request(2, 1, { ...acquire, ttlMs: 60_000, resendMs: 15_000 });
  const leaseKeeper = new LeaseKeeper({
    memory,
    pauseAwareClock: new PauseAwareClock(clock),
    replica: { machine: machine, term: 1, version: 2 },
    proposer: { propose: (command) => ({ index: proposed.push(command) }) },
  });
  const release = (): Effects =>
    request(1, 2, { type: 'release', lock: 'a', owner: 1, token: granted?.token ?? 0 });
  return { clock, machine, memory, leaseKeeper, proposed, release };
}

test('when a lock passes to a session whose end is in the log, the leader confirms neither the grant nor a renewal', (t) => {
  const { memory, leaseKeeper, release } = contended();
  leaseKeeper.startServing();
  memory.received(
    { session: 2, sequence: 1 },
    { remote: REMOTE, request: 1, attempt: 2 },
    { now: 1, lastIndex: 4, appliedIndex: 4 },
  );
  memory.markEnding(2);
  const effects = release();
  const [grant] = effects.granted;
  t.is(grant?.session, 2);
  leaseKeeper.applied(effects);
  t.is(leaseKeeper.pendingEnds(grant?.token ?? 0), Number.POSITIVE_INFINITY, 'no renewal is granted');
  t.is(memory.complete({ session: 2, sequence: 1 }, 5)?.grantAttempt, 0, 'so the client must renew');
});

test('the leader refuses a request of a session whose end is in the log, and the request blocks no renewal', (t) => {
  const { machine, memory, leaseKeeper, proposed } = contended();
  leaseKeeper.startServing();
  memory.markEnding(2);
  const responses: string[] = [];
  const service = stubbedClientService({
    memory,
    leaseKeeper,
    counters: new Counters(),
    propose: (command: Command) => ({ index: proposed.push(command) }),
    clock: new ManualClock(),
    replica: { machine: machine },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        responses.push(
          response.ok && response.value.body.type === 'refused' ? response.value.body.reason : '?',
        );
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  const operation = { type: 'force-release', lock: 'a' } as const;
  const body = { type: 'operation', operation } as const;
  service.receive(
    REMOTE,
    encodeRequest({ request: 2, attempt: 1, session: 2, sequence: 2, answeredBelow: 1, body }),
  );
  t.deepEqual(responses, ['session-ending']);
  t.deepEqual(proposed, []);
  const [grant] = machine.grants('a');
  t.is(leaseKeeper.pendingEnds(grant?.token ?? 0), 0, 'its holder still renews');
});

test('a new leader starts the session timeouts when it begins to serve', (t) => {
  const { clock, leaseKeeper, proposed } = contended();
  clock.advance(2 * SESSION_TIMEOUT_MS);
  leaseKeeper.startServing();
  const ended = () => proposed.filter(({ type }) => type === 'end-session').length;
  clock.advance(SESSION_TIMEOUT_MS);
  t.is(ended(), 0);
  clock.advance(2_000);
  t.is(ended(), 2);
});

test('sessions survive a pause of their server, even if their messages are lost meanwhile', (t) => {
  const clock = new ManualClock();
  const { leaseKeeper, proposed } = contended(clock);
  const ended = (): number => proposed.filter(({ type }) => type === 'end-session').length;
  leaseKeeper.startServing();
  for (let times = 0; times < 3; times++) {
    clock.advance(500);
    clock.stop(60_000);
    clock.advance(8_000);
  }
  t.is(ended(), 0);
  clock.advance(SESSION_TIMEOUT_MS);
  t.is(ended(), 2, 'sessions time out while the server runs');
});
