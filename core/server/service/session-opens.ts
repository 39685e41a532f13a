/**
 * Sessions that clients have asked for, and whose entry is in the log but not applied yet. If a client repeats its
 * request meanwhile, the server acknowledges it, and sends the answer to where the newest request came from.
 */

import { CODES, type Code, type Reason } from '../../base/codes.ts';
import { SESSIONS_MAX, SESSIONS_RESERVED } from '../../base/limits.ts';
import type { Effects } from '../../state-machine/commands.ts';
import { isLease } from '../../state-machine/sessions.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import type { Replicated } from '../replica/offer.ts';
import type { Proposed } from '../replica/proposals.ts';
import type { Caller } from './client-service.ts';
import type { LeaseKeeper } from './lease-keeper.ts';
import { isSpentLease } from './lease-sessions.ts';

type OpenSession = Extract<RequestBody, { type: 'open-session' }>;

export interface OpeningsOptions extends Pick<Replicated, 'machine' | 'propose' | 'version'> {
  readonly keeper: Pick<LeaseKeeper, 'endSession'>;
  readonly respond: (to: Caller, body: ResponseBody) => void;
  readonly refuse: (to: Caller, code: Code, reason: Reason) => void;
  /** Notes that the server has heard from a session. */
  readonly touch: (session: number, caller?: Caller) => void;
}

const TOO_EARLY: Proposed = { refused: 'version-too-low' };

export class Openings {
  readonly #options: OpeningsOptions;
  /** The clients that wait for their session, by nonce. */
  readonly #callers = new Map<string, Caller>();

  constructor(options: OpeningsOptions) {
    this.#options = options;
  }

  /**
   * Opens a session. The session gets a table of open requests if the client knows such tables and the cluster version
   * is 3 or higher. Otherwise it gets a window.
   */
  ask(caller: Caller, { nonce, profile }: OpenSession, wantsTable: boolean): void {
    const { machine, propose, version, keeper, respond, refuse, touch } = this.#options;
    const existing = machine().openedBy(nonce);
    if (existing !== null && isSpentLease(machine(), existing)) {
      keeper.endSession(existing);
      return refuse(caller, CODES.unavailable, 'session-ending');
    }
    if (existing !== null) {
      touch(existing, caller);
      return this.#tell(caller, existing);
    }
    if (this.#callers.has(nonce)) {
      this.#callers.set(nonce, caller);
      return respond(caller, { type: 'ack' });
    }
    const leaseProfile = version() >= 5 ? 'named-lease' : 'lease';
    const open = { type: 'open-session', nonce, profile: isLease(profile) ? leaseProfile : profile } as const;
    if (
      open.profile === 'lease' &&
      machine().counts.sessions + this.#callers.size >= SESSIONS_MAX - SESSIONS_RESERVED
    )
      return refuse(caller, CODES.badRequest, 'too-many-leases');
    // A full disk admits sessions, since a client needs one to delete anything. Their number is limited.
    const withTable = wantsTable ? propose({ ...open, hasTable: true }, false) : TOO_EARLY;
    const isTooEarly = 'refused' in withTable && withTable.refused === 'version-too-low';
    const proposed = isTooEarly ? propose(open, false) : withTable;
    if ('refused' in proposed) {
      const code = proposed.refused === 'version-too-low' ? CODES.badRequest : CODES.unavailable;
      return refuse(caller, code, proposed.refused);
    }
    this.#callers.set(nonce, caller);
  }

  #tell(caller: Caller, session: number): void {
    const table = this.#options.machine().hasTable(session) ? ({ hasTable: true } as const) : {};
    this.#options.respond(caller, { type: 'opened', session, ...table });
  }

  applied(nonce: string, { opened, openRefused }: Effects): void {
    const caller = this.#callers.get(nonce);
    this.#callers.delete(nonce);
    if (opened !== null) this.#options.touch(opened.session, caller);
    if (caller === undefined) return;
    if (opened === null) this.#options.refuse(caller, CODES.badRequest, openRefused);
    else this.#tell(caller, opened.session);
  }

  stopServing(): void {
    this.#callers.clear();
  }
}
