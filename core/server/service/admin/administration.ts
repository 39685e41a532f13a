/**
 * Executes cluster changes: membership, leadership transfer and cluster version.
 *
 * A change with a sequence number goes through the Raft log first, so it executes at most once: on the leader that
 * applies its entry while the client waits there. A delayed or replayed duplicate is recognized by its sequence number.
 * That leader caches the outcome for retries. A later leader does not know the outcome and returns "in progress"; the
 * client then verifies the change with another request.
 */

import { critical } from '../../../base/assert.ts';
import type { Actor, AuditLog } from '../../../base/audit.ts';
import { CODES, type Code, type Reason } from '../../../base/codes.ts';
import type { ClusterChange, OperationResult } from '../../../state-machine/commands.ts';
import { auditedAction } from '../../../wire/audited.ts';
import type { Membership } from '../../replica/peers/membership.ts';
import type { DeferredReleases } from '../proposals/deferred-releases.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';

export interface AdministrationOptions {
  readonly membership: Pick<Membership, 'request'>;
  readonly deferredReleases: Pick<DeferredReleases, 'flush'>;
  readonly responder: Responder;
  readonly audit: AuditLog;
}

interface TrackedChange {
  caller: Caller;
  /** Null while the change is in progress. */
  result: OperationResult | null;
}

/** How many outcomes the leader caches, in case a response is lost. */
const CACHED_OUTCOMES_MAX = 64;

export class Administration {
  readonly #options: AdministrationOptions;
  /** By session and sequence number. */
  readonly #changes = new Map<string, TrackedChange>();

  constructor(options: AdministrationOptions) {
    this.#options = options;
  }

  /** Executes a change without a sequence number, as a client sends it without a session or to a pinned server. */
  change(caller: Caller, change: ClusterChange): void {
    this.#execute(change, { client: null, address: caller.remote.address }, (refused) => {
      if (refused === null) this.#options.responder.respond(caller, { type: 'changed' });
      else this.#options.responder.refuse(caller, codeOf(refused), refused);
    });
  }

  /** Executes a sequenced change when its entry is first applied. */
  applied(key: string, caller: Caller, change: ClusterChange, actor: Actor): void {
    const tracked: TrackedChange = { caller, result: null };
    this.#changes.set(key, tracked);
    const [oldest] = this.#changes.keys();
    if (this.#changes.size > CACHED_OUTCOMES_MAX) this.#changes.delete(oldest as string);
    this.#execute(change, actor, (refused) => {
      const code = refused === null ? CODES.done : codeOf(refused);
      tracked.result = { code, reason: refused ?? 'none', value: 0, ttlMs: 0 };
      this.#sendOutcome(tracked);
    });
  }

  #execute(change: ClusterChange, actor: Actor, done: (refused: Reason | null) => void): void {
    critical(() => {
      // The change may end this leadership, and Raft accepts no proposals during a transfer.
      this.#options.deferredReleases.flush();
      this.#options.membership.request(change, (refused) => {
        if (refused === null) this.#options.audit.record(auditedAction(change), actor);
        done(refused);
      });
    });
  }

  /** Responds to a retried change. Returns false if the change is unknown here, as when another leader started it. */
  respondToRetry(key: string, caller: Caller): boolean {
    const tracked = this.#changes.get(key);
    if (tracked === undefined) return false;
    tracked.caller = caller;
    this.#sendOutcome(tracked);
    return true;
  }

  #sendOutcome({ caller, result }: TrackedChange): void {
    if (result === null) this.#options.responder.respond(caller, { type: 'ack' });
    else this.#options.responder.respond(caller, { type: 'answer', answer: result, grantAttempt: 0 });
  }

  stopServing(): void {
    this.#changes.clear();
  }
}

function codeOf(reason: Reason): Code {
  if (reason === 'no-such-member') return CODES.notFound;
  return reason === 'last-voter' ? CODES.badRequest : CODES.unavailable;
}
