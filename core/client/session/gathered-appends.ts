/**
 * Sends the small appends that a session begins in one turn of the event loop as transactions, each of which costs the
 * client and the servers little more than one append.
 *
 * A run is a sequence of appends to one log under one fence. Its first append is sent at once, and the others when the
 * turn ends. Each has already been admitted, and has a request number, so the session's queue and limits count it as
 * they count any request.
 *
 * Invariants:
 *
 * - Requests are first sent in the order in which they began: any other request of the client ends the run, and a
 *   transaction fits one datagram, because smaller messages overtake a fragmented one.
 * - Outcomes reach the callers in the order of the responses, so that retries in a new session keep that order too.
 * - The appends of a transaction would all have the same outcome alone, apart from their offsets.
 */

import { CODES } from '../../base/codes.ts';
import { BATCH_WRITES_MAX, DATAGRAM_BYTES_MAX } from '../../base/limits.ts';
import type { Operation } from '../../state-machine/commands.ts';
import type { Channel, Gathering } from '../request/channel.ts';
import type { Exchange } from '../request/exchange.ts';
import type { Outcome } from '../request/outcome.ts';
import type { RequestNumber } from './request-numbers.ts';

export type Append = Extract<Operation, { type: 'append' }>;

/** Upper bounds for a datagram's headers with those of its transaction, and for a step's tag and lengths. */
const DATAGRAM_OVERHEAD_BYTES = 96;
const STEP_OVERHEAD_BYTES = 4;
/** A transaction has the latest deadline of its appends, so those may differ by only this much. */
const DEADLINE_SPREAD_MS_MAX = 10;

const NEVER_SENT: Outcome = {
  type: 'refused',
  code: CODES.sessionEnded,
  reason: 'session-unknown',
  isIndefinite: false,
};

/** Implemented by `Session`. */
export interface AppendSender {
  readonly ended: boolean;
  /** Without a number, the request takes the next one. */
  begin(
    operation: Operation,
    options: { readonly timeoutMs: number; readonly onOutcome?: (outcome: Outcome) => void },
    number?: RequestNumber,
  ): { readonly exchange: Exchange };
  finish(sequence: number): void;
}

interface Gathered {
  readonly append: Append;
  readonly number: RequestNumber;
  readonly deadline: number;
  readonly resolve: (outcome: Outcome) => void;
}

interface Run {
  readonly first: Append;
  readonly firstOutcome: Promise<Outcome>;
  readonly others: Gathered[];
}

const stepBytes = ({ log, data }: Append): number => STEP_OVERHEAD_BYTES + log.length + data.length;

const hasSameTarget = (a: Append, b: Append): boolean =>
  a.log === b.log && a.fence?.token === b.fence?.token && a.fence?.lock === b.fence?.lock;

export class GatheredAppends implements Gathering {
  readonly #channel: Channel;
  readonly #session: AppendSender;
  #run: Run | null = null;
  #isTurnEndScheduled = false;

  constructor(channel: Channel, session: AppendSender) {
    this.#channel = channel;
    this.#session = session;
  }

  /** Whether two such appends fit one transaction. */
  static isSmall(append: Append): boolean {
    return 2 * stepBytes(append) <= DATAGRAM_BYTES_MAX - DATAGRAM_OVERHEAD_BYTES;
  }

  add(append: Append, number: RequestNumber, timeoutMs: number): Promise<Outcome> {
    const { clock } = this.#channel;
    const run = this.#run;
    if (run !== null && hasSameTarget(run.first, append)) {
      // The caller may reuse its buffer before the turn ends.
      const copy = { ...append, data: new Uint8Array(append.data) };
      const deadline = clock.now() + timeoutMs;
      return new Promise((resolve) => void run.others.push({ append: copy, number, deadline, resolve }));
    }
    // The transport has no flush in this turn if the first append must wait for the window or a handshake.
    if (!this.#isTurnEndScheduled) clock.soon(this.#onTurnEnd);
    this.#isTurnEndScheduled = true;
    const firstOutcome = this.#session.begin(append, { timeoutMs }, number).exchange.outcome;
    this.#run = { first: append, firstOutcome, others: [] };
    this.#channel.gathering = this;
    return firstOutcome;
  }

  readonly #onTurnEnd = (): void => {
    this.#isTurnEndScheduled = false;
    this.flush();
  };

  #takeRun(): Run | null {
    const run = this.#run;
    this.#run = null;
    return run;
  }

  /** Ends the run, and sends its appends. */
  flush(): void {
    const run = this.#takeRun();
    if (run === null || run.others.length === 0) return;
    for (const group of this.#split(run)) {
      if (group.length > 1) this.#sendTogether(group, run);
      else for (const each of group) this.#sendAlone(each);
    }
  }

  /** Ends the run without sending it, because its session is gone. The callers may then use another one. */
  drop(): void {
    for (const { resolve } of this.#takeRun()?.others ?? []) resolve(NEVER_SENT);
  }

  #split({ first, others }: Run): Gathered[][] {
    const { endpoint, tracker } = this.#channel;
    const pathBytes = endpoint.pathInfo(tracker.current)?.datagramBytes ?? DATAGRAM_BYTES_MAX;
    const overheadBytes = DATAGRAM_OVERHEAD_BYTES + (first.fence?.lock.length ?? 0);
    const bytesMax = Math.min(pathBytes, DATAGRAM_BYTES_MAX) - overheadBytes;
    const groups: Gathered[][] = [];
    let group: Gathered[] = [];
    let bytes = 0;
    for (const each of others) {
      bytes += stepBytes(each.append);
      const spreadMs = Math.abs(each.deadline - (group[0]?.deadline ?? Number.POSITIVE_INFINITY));
      if (bytes > bytesMax || group.length === BATCH_WRITES_MAX || spreadMs > DEADLINE_SPREAD_MS_MAX) {
        group = [];
        groups.push(group);
        bytes = stepBytes(each.append);
      }
      group.push(each);
    }
    return groups;
  }

  #sendAlone({ append, number, deadline, resolve }: Gathered): void {
    if (this.#session.ended) return resolve(NEVER_SENT);
    this.#session.begin(
      append,
      { timeoutMs: deadline - this.#channel.clock.now(), onOutcome: resolve },
      number,
    );
  }

  #sendTogether(group: readonly Gathered[], run: Run): void {
    const writes = group.map(({ append: { log, data } }) => ({ type: 'append', log, data }) as const);
    const timeoutMs = Math.max(...group.map(({ deadline }) => deadline)) - this.#channel.clock.now();
    const onOutcome = (outcome: Outcome): void => this.#complete(group, run, outcome);
    this.#session.begin(
      { type: 'batch', fence: run.first.fence, writes },
      { timeoutMs, onOutcome },
      group[0]?.number,
    );
  }

  #complete(group: readonly Gathered[], { firstOutcome }: Run, outcome: Outcome): void {
    const resolveAll = (shared: Outcome): void => {
      for (const [at, { resolve }] of group.entries()) resolve(outcomeAt(shared, at));
    };
    if (codeOf(outcome) === CODES.notHolder) {
      // A transaction checks its fencing token before the log and its guard, and an append after them. So if both are
      // wrong, the first append has the reason that the others would have alone.
      void firstOutcome.then((first) =>
        resolveAll((codeOf(first) ?? CODES.done) === CODES.done ? outcome : first),
      );
    } else resolveAll(outcome);
    for (const { number } of group.slice(1)) this.#session.finish(number.sequence);
  }
}

/** The code of the state machine's result; null if the request has none. */
function codeOf(outcome: Outcome): number | null {
  return outcome.type === 'response' && outcome.body.type === 'answer' ? outcome.body.answer.code : null;
}

/** The outcome of one append of a transaction. */
function outcomeAt(outcome: Outcome, at: number): Outcome {
  if (outcome.type !== 'response' || outcome.body.type !== 'answer') return outcome;
  const offset = outcome.body.answer.results?.[at];
  if (offset === undefined) return outcome;
  const answer = { code: CODES.done, reason: 'none', value: offset, ttlMs: 0 } as const;
  return { type: 'response', body: { type: 'answer', answer, grantAttempt: 0 }, attempt: outcome.attempt };
}
