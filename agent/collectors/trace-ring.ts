/**
 * A ring buffer with the last few minutes of one server: its Raft trace, its outages and its node's faults. All times
 * are on the agent's clock. No IO.
 *
 * Invariant: every list is bounded and evicts its oldest items first.
 */

import type { RaftNote } from 'bramble';
import type { FaultView, RecordedSeries, RecordedSpan, RecordedState, ServerRecording } from '../api.ts';

export const RECORDING_WINDOW_MS = 180_000;
/** Array elements per message in a series. */
const NUMBERS_PER_MESSAGE = 4;
/** A server traces 4,500 samples per series in RECORDING_WINDOW_MS, plus a few after each state change. */
const SERIES_MESSAGES_MAX = 6_000;
/** Enough for twelve message types, in both directions, with ten peers. */
const SERIES_MAX = 240;
const STATES_MAX = 4_000;
const SPANS_MAX = 200;

type Series = RecordedSeries & { readonly notes: number[] };

interface ActiveFault {
  readonly fault: FaultView;
  readonly fromMs: number;
  /** When the fault expires. */
  readonly expiresAtMs: number;
}

export class TraceRing {
  #states: RecordedState[] = [];
  readonly #series = new Map<string, Series>();
  #silences: RecordedSpan[] = [];
  #activeFaults = new Map<string, ActiveFault>();
  #endedFaults: ServerRecording['faults'] = [];
  #fromMs: number | null = null;
  #completeUntilMs: number | null = null;

  get isInOutage(): boolean {
    return this.#silences.at(-1)?.untilMs === null;
  }

  /** Appends trace events. `clockOffsetMs` converts their times to the agent's clock. */
  add(notes: readonly RaftNote[], shiftMs: number): void {
    for (const note of notes) {
      const atMs = note.atMs + shiftMs;
      this.#fromMs ??= atMs;
      if (note.type === 'state') {
        const { role, term, leader, votedFor } = note;
        this.#states.push({ atMs, role, term, leader, votedFor });
        continue;
      }
      const { type: way, peer, message, term, first, last } = note;
      const key = `${way} ${message} ${peer}`;
      if (!this.#series.has(key) && this.#series.size < SERIES_MAX)
        this.#series.set(key, { way, peer, message, notes: [] });
      this.#series.get(key)?.notes.push(atMs, term, first, last);
    }
  }

  /** Records that the trace is complete up to `atMs`, which ends any outage. */
  markComplete(atMs: number): void {
    if (this.isInOutage) this.#silences.push({ ...(this.#silences.pop() as RecordedSpan), untilMs: atMs });
    this.#completeUntilMs = atMs;
    this.#trim(atMs - RECORDING_WINDOW_MS);
  }

  /** Starts an outage: the server is unresponsive, or has restarted since its last response. */
  markOutage(): void {
    if (!this.isInOutage && this.#completeUntilMs !== null)
      this.#silences.push({ fromMs: this.#completeUntilMs, untilMs: null });
  }

  /** Discards the trace after events were lost. A gap would make delivered messages look dropped. */
  reset(): void {
    this.#states = [];
    this.#series.clear();
    this.#silences = [];
    this.#fromMs = null;
    this.#completeUntilMs = null;
  }

  /** Records the currently active faults. */
  observe(faults: readonly FaultView[], nowMs: number): void {
    const before = this.#activeFaults;
    this.#activeFaults = new Map(
      faults.map((fault) => {
        const fromMs = before.get(fault.id)?.fromMs ?? nowMs;
        return [fault.id, { fault, fromMs, expiresAtMs: nowMs + Math.max(0, fault.expiresInMs) }];
      }),
    );
    const ended = [...before.values()].filter(({ fault }) => !this.#activeFaults.has(fault.id));
    if (ended.length === 0) return;
    const spans = ended.map(({ fault, fromMs, expiresAtMs }) => ({
      fault,
      fromMs,
      untilMs: Math.min(nowMs, expiresAtMs),
    }));
    this.#endedFaults = [...this.#endedFaults, ...spans].slice(-SPANS_MAX);
  }

  #trim(oldestMs: number): void {
    for (const [key, { notes }] of this.#series) {
      let expiredLength = Math.max(0, notes.length - NUMBERS_PER_MESSAGE * SERIES_MESSAGES_MAX);
      while (expiredLength < notes.length && (notes[expiredLength] as number) < oldestMs)
        expiredLength += NUMBERS_PER_MESSAGE;
      if (expiredLength === notes.length) this.#series.delete(key);
      else if (expiredLength > 0) notes.splice(0, expiredLength);
    }
    // Keep the newest expired state: it is the state at the start of the recording.
    const current = this.#states.findLastIndex(({ atMs }) => atMs <= oldestMs);
    this.#states.splice(0, Math.max(0, current, this.#states.length - STATES_MAX));
    this.#silences = this.#silences.slice(-SPANS_MAX);
  }

  read(node: string, clockMs: number): ServerRecording {
    const oldestMs = clockMs - RECORDING_WINDOW_MS;
    this.#trim(oldestMs);
    // Rounds to the microsecond, since a message on one machine takes only about 100 µs.
    const relative = (ms: number): number => Math.round((ms - clockMs) * 1_000) / 1_000;
    const spans = <Span extends RecordedSpan>(all: readonly Span[]): Span[] =>
      all
        .filter(({ untilMs }) => untilMs === null || untilMs > oldestMs)
        .map((span) => ({
          ...span,
          fromMs: relative(span.fromMs),
          untilMs: span.untilMs === null ? null : relative(span.untilMs),
        }));
    const activeFaults = Array.from(this.#activeFaults.values(), ({ fault, fromMs }) => ({
      fault,
      fromMs,
      untilMs: null,
    }));
    return {
      node,
      clockMs,
      fromMs: relative(Math.max(oldestMs, this.#fromMs ?? clockMs)),
      untilMs: relative(this.#completeUntilMs ?? clockMs),
      states: this.#states.map((state) => ({ ...state, atMs: relative(state.atMs) })),
      series: Array.from(this.#series.values(), (series) => ({
        ...series,
        notes: series.notes.map((number, at) => (at % NUMBERS_PER_MESSAGE === 0 ? relative(number) : number)),
      })),
      silences: spans(this.#silences),
      faults: spans([...this.#endedFaults, ...activeFaults]).sort(
        (span, other) => span.fromMs - other.fromMs,
      ),
    };
  }
}
