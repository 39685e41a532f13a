// A leader's real state machine, lease keeper and request handlers, around a Raft log that the test applies.

import { AuditLog } from '#core/base/audit.ts';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Counters } from '#core/server/counters.ts';
import { PauseAwareClock } from '#core/server/pause-aware-clock.ts';
import { Administration } from '#core/server/service/admin/administration.ts';
import { LeaseKeeper } from '#core/server/service/leases/lease-keeper.ts';
import { NamedLeases } from '#core/server/service/leases/named-leases.ts';
import { Renewals } from '#core/server/service/leases/renewals.ts';
import { ClientService } from '#core/server/service/requests/client-service.ts';
import { Responder } from '#core/server/service/responses/responder.ts';
import { ClientNames } from '#core/server/service/sessions/client-names.ts';
import { SessionActivity } from '#core/server/service/sessions/session-activity.ts';
import { SessionMemory } from '#core/server/service/sessions/session-memory.ts';
import { Operations } from '#core/server/service/writes/operations.ts';
import { Quotas } from '#core/server/service/writes/quotas.ts';
import { SessionOpens } from '#core/server/service/writes/session-opens.ts';
import type { Command, Effects, Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import type { Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest } from '#core/wire/client-codec.ts';
import type { ClientRequest, RequestBody, ResponseBody } from '#core/wire/client-messages.ts';
import { nonce } from '../../state-machine/kit.ts';
import { ManualClock } from '../../support/manual-clock.ts';

/** In place of a RequestGuard: an exception in a request fails the test. */
export const UNGUARDED = {
  run: (_caller: unknown, step: () => void): void => step(),
  failed: (_caller: unknown, error: unknown): never => {
    throw error;
  },
};

export const REMOTE: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };

/** `stubs` adds or replaces collaborators of the handlers. Access to a missing one throws. */
export function stubbedLeader({
  machine = new Machine(),
  version = CLUSTER_VERSION,
  stubs = {} as Record<string, object>,
} = {}) {
  const clock = new ManualClock();
  const pauseAwareClock = new PauseAwareClock(clock);
  const memory = new SessionMemory();
  /** The entries that are not applied yet. */
  const proposed: Command[] = [];
  const responses: ResponseBody[] = [];
  const state = {
    /** The leader admits no entry. */
    isBusy: false,
    /** If set, leadership confirmations wait here instead of succeeding at once. */
    confirmations: null as ((index: number | null) => void)[] | null,
    leadership: { serving: true, leader: '', reason: 'none' },
  };
  const replica = {
    machine,
    version,
    term: 1,
    get lastIndex() {
      return machine.index + proposed.length;
    },
    get appliedIndex() {
      return machine.index;
    },
    confirm: (done: (index: number | null) => void) => state.confirmations?.push(done) ?? done(0),
  };
  // As with a real log, the entry is a copy.
  const propose = (command: Command) =>
    state.isBusy
      ? { refused: 'disk-stalled' as const }
      : { index: machine.index + proposed.push(structuredClone(command)) };
  const proposer = { propose, flush: () => null, isAcknowledged: () => false, ...stubs.deferredReleases };
  const leaseKeeper = new LeaseKeeper({ memory, pauseAwareClock, replica, proposer });
  const reply = (_to: Remote, message: Uint8Array): void => {
    const response = decodeResponse(message);
    if (response.ok) responses.push(response.value.body);
  };
  const audit = new AuditLog(SILENT_LOGGER, clock);
  const parts = {
    clock,
    pauseAwareClock,
    memory,
    leaseKeeper,
    audit,
    names: new ClientNames(),
    gaps: { delayTrim: () => false },
    wallClock: () => 0,
  };
  const service = clientService({ ...stubs, ...parts, replica, proposer, serving: state, sender: { reply } });

  const apply = (command: Command): Effects => {
    const effects = machine.apply({ index: machine.index + 1, term: 1, command });
    service.applied(machine.index, command, effects);
    leaseKeeper.applied(effects);
    return effects;
  };
  /** Returns the responses since the last call: the reason of a refusal, and otherwise the type. */
  const take = () => responses.splice(0).map((body) => (body.type === 'refused' ? body.reason : body.type));
  let request = 0;
  const send = (body: RequestBody, numbers: Partial<ClientRequest> = {}, remote = REMOTE): void => {
    const defaults = { request: ++request, attempt: 1, session: 1, sequence: 0, answeredBelow: 1 };
    service.receive(remote, encodeRequest({ ...defaults, body, ...numbers }).slice());
  };
  return {
    ...parts,
    machine,
    service,
    state,
    proposed,
    responses,
    apply,
    take,
    send,
    applyLog() {
      while (proposed.length > 0) apply(proposed.shift()!);
    },
    /** `open` and `execute` apply an entry of an earlier leader. */
    open: (session: number) => apply({ type: 'open-session', nonce: nonce(session), profile: 'default' }),
    execute: (session: number, sequence: number, operation: Operation, answeredBelow = 1) =>
      apply({ type: 'request', session, sequence, answeredBelow, operation, unresponsive: [] }),
    /** Sends an operation of session 1. */
    perform: (sequence: number, operation: Operation, answeredBelow = 1) =>
      send({ type: 'operation', operation }, { sequence, answeredBelow }),
  };
}

function clientService(stubs: Record<string, object>): ClientService {
  const options: Record<string, unknown> = {
    ...stubs,
    guard: UNGUARDED,
    counters: new Counters(),
    telemetry: { recordLatency: () => {} },
    deferredReleases: stubs.proposer,
    trimmer: { proposed: () => {} },
  };
  const create = <T>(Component: new (options: never) => T): T => new Component(options as never);
  options.responder = create(Responder);
  options.sessions = create(SessionActivity);
  options.administration = create(Administration);
  options.quotas = new Quotas(stubs.replica as never, stubs.clock as never);
  options.handlers = {
    sessionOpens: create(SessionOpens),
    operations: create(Operations),
    renewals: create(Renewals),
    namedLeases: create(NamedLeases),
    administration: options.administration,
    reads: stubs.reads,
    backups: stubs.backups,
  };
  return create(ClientService);
}
