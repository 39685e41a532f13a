// How a leader responds while requests are in its log and not applied yet.

import test from 'ava';
import { SESSION_TIMEOUT_MS } from '#core/base/limits.ts';
import { Counters } from '#core/server/counters.ts';
import { PauseAwareClock } from '#core/server/pause-aware-clock.ts';
import { LeaseKeeper } from '#core/server/service/leases/lease-keeper.ts';
import { SessionMemory } from '#core/server/service/sessions/session-memory.ts';
import type { Command, Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import type { Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest } from '#core/wire/client-codec.ts';
import type { RequestBody } from '#core/wire/client-messages.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { stubbedClientService } from './stubbed-client-service.ts';
import { UNGUARDED } from './unguarded.ts';

const REMOTE: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };
const ENTER: Operation = {
  ...({ type: 'acquire', lock: 'a', owner: 1, mode: 'exclusive', wait: true } as const),
  ttlMs: 2_000,
  resendMs: 500,
};
const RELEASE: Operation = { type: 'release', lock: 'a', owner: 1, token: 1 };

/** A leader with session 1. `apply` applies its log. While `isBusy` is set, it admits no request. */
function leader() {
  const log: Command[] = [{ type: 'open-session', nonce: '1'.repeat(32), profile: 'default' }];
  const machine = new Machine();
  const responses: string[] = [];
  const state = { isBusy: false };
  const parts = { memory: new SessionMemory(), clock: new ManualClock() };
  const leaseKeeper = new LeaseKeeper({
    ...parts,
    pauseAwareClock: new PauseAwareClock(parts.clock),
    replica: { machine: machine, term: 1, version: 2 },
    proposer: { propose: (command) => ({ index: log.push(command) }) },
  });
  const service = stubbedClientService({
    guard: UNGUARDED,
    ...parts,
    leaseKeeper,
    counters: new Counters(),
    telemetry: { recordLatency: () => {} },
    deferredReleases: { isAcknowledged: () => false },
    propose: (command: Command) =>
      state.isBusy ? { refused: 'disk-stalled' } : { index: log.push(command) },
    replica: {
      machine: machine,
      get lastIndex() {
        return log.length;
      },
      get appliedIndex() {
        return machine.index;
      },
      confirm: (done: (index: number) => void) => done(0),
    },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        if (response.ok) responses.push(response.value.body.type);
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  const apply = (): void => {
    for (const [at, command] of log.entries()) {
      if (at < machine.index) continue;
      const effects = machine.apply({ index: at + 1, term: 1, command });
      service.applied(at + 1, command, effects);
      leaseKeeper.applied(effects);
    }
  };
  apply();
  leaseKeeper.startServing();
  /** Sends one message, and returns all responses that the leader has sent since the last call. */
  const send = (sequence: number, body: RequestBody, answeredBelow = 1): string[] => {
    const numbers = { request: 1, attempt: 1, session: 1, sequence, answeredBelow };
    service.receive(REMOTE, encodeRequest({ ...numbers, body }));
    return responses.splice(0);
  };
  return {
    state,
    apply,
    responses,
    clock: parts.clock,
    memory: parts.memory,
    perform: (sequence: number, operation: Operation, answeredBelow?: number) =>
      send(sequence, { type: 'operation', operation }, answeredBelow),
    renew: () => send(0, { type: 'renew', lock: 'a', owner: 1, token: 1 }),
  };
}

test('when the leader has refused to admit a request, the retry proposes it', (t) => {
  const { state, perform, apply, responses } = leader();
  state.isBusy = true;
  t.deepEqual(perform(1, ENTER), ['refused']);
  state.isBusy = false;
  t.deepEqual(perform(1, ENTER), []);
  t.deepEqual(perform(1, ENTER), ['ack']);
  apply();
  t.deepEqual(responses, ['answer']);
});

test('the leader renews a lock that was entered twice and released once', (t) => {
  const { perform, renew, apply } = leader();
  perform(1, ENTER);
  perform(2, ENTER);
  apply();
  perform(3, RELEASE);
  t.deepEqual(renew().at(-1), 'renewed');
  apply();
  t.deepEqual(renew().at(-1), 'renewed');
});

for (const end of [RELEASE, { type: 'force-release', lock: 'a' }, { type: 'close-session' }] as const) {
  test(`while a ${end.type} is in the log but not applied, the leader neither grants nor refuses a renewal`, (t) => {
    const { perform, renew, apply } = leader();
    perform(1, ENTER);
    apply();
    t.deepEqual(renew(), ['answer', 'renewed']);
    perform(2, end);
    t.deepEqual(renew(), []);
    apply();
    t.deepEqual(renew(), ['answer', 'refused']);
  });
}

test('the leader grants no renewal once the end of an expired session is in the log', (t) => {
  const { perform, renew, apply, clock } = leader();
  perform(1, ENTER);
  apply();
  t.deepEqual(renew(), ['answer', 'renewed']);
  clock.advance(SESSION_TIMEOUT_MS + 2_000);
  t.deepEqual(renew(), []);
  apply();
  t.deepEqual(renew(), ['refused']);
});

test('the leader forgets a grant’s attempt once the client has acknowledged the response', (t) => {
  const { perform, apply, memory } = leader();
  perform(1, ENTER);
  apply();
  t.is(memory.grantAttempt(1, 1), 1);
  perform(2, RELEASE, 2);
  t.is(memory.grantAttempt(1, 1), 0);
});

test('the leader forgets a delayed duplicate if the client closed its sequence number while the duplicate was in the log', (t) => {
  const { perform, apply, memory } = leader();
  const trim: Operation = { type: 'trim-log', log: 'a', before: 0 };
  perform(2, trim, 2);
  perform(1, trim);
  t.not(memory.pending(1, 1), null);
  apply();
  t.is(memory.pending(1, 1), null);
});
