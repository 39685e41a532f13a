/**
 * Plays a run: holds the time that the page shows, and keeps the worker's cluster a little ahead of it.
 *
 * Going back shows the record. A person who then does something else gets another future: the worker replays the
 * run from its seed up to that time, does what was asked for, and goes on from there.
 */

import type { FromWorker, Sought, ToWorker } from '../protocol.ts';
import type { Act, Intervention } from '../world/interventions.ts';
import { Record } from '../world/record.ts';
import type { Start } from '../world/setting.ts';

/** How far the cluster is ahead of the page, in milliseconds of the page's time. */
const AHEAD_MS = 60;
/** A page in the background gets no frames. After that it must not jump. */
const FRAME_MS_MAX = 100;
/** A page that rests at an earlier moment for so long may be about to change what follows. */
const REST_MS = 250;
/** If nothing happens for so long, the search ends there. */
const SOUGHT_MS_MAX: { readonly [sought in Sought]: number } = { step: 1_000, moment: 10_000 };

export interface WorkerPort {
  postMessage(message: ToWorker): void;
  onmessage: ((event: { readonly data: FromWorker }) => void) | null;
  terminate(): void;
}

/** A run that a worker of its own plays from the seed up to a time. */
interface Replay {
  readonly worker: WorkerPort;
  readonly record: Record;
  readonly untilMs: number;
  /** What the worker told when the time had come; null before that. */
  told: FromWorker | null;
  /** What to do then; null if no caller waits for it yet. */
  ready: (() => void) | null;
}

export class Player {
  record = new Record();
  /** How far the run is known. */
  knownMs = 0;
  trace = '';
  end: FromWorker['end'] = null;
  interventions: readonly Intervention[] = [];
  isPlaying = false;
  /** Simulated milliseconds for each millisecond on the page. */
  speed = 1 / 20;
  /** How far the replay has come that the page waits for, from 0 to 1; null: it waits for none. */
  replayed: number | null = null;
  /** Called when the run has changed: it has grown, or it has another future. */
  onNews: () => void = () => {};
  readonly #makeWorker: () => WorkerPort;
  readonly #start: Start;
  #worker: WorkerPort | null = null;
  #timeMs = 0;
  /** The latest time that the page has shown of this run, or has offered on its slider. */
  #shownMs = 0;
  /** How many orders the present worker got, and whether it has yet to carry out one of them. */
  #orders = 0;
  #isBusy = false;
  /** What a person has done while the page waits for a replay. */
  #waiting: (readonly Act[])[] = [];
  #replay: Replay | null = null;
  #resting: ReturnType<typeof setTimeout> | undefined;
  /** What the person wants to go on to, while the worker has yet to tell of it; null: nothing. */
  #sought: Sought | null = null;
  /** Whether the worker looks for that. If not, it carries out earlier orders. */
  #isSeeking = false;

  constructor(makeWorker: () => WorkerPort, start: Start, untilMs: number) {
    this.#makeWorker = makeWorker;
    this.#start = start;
    this.#takeOver(this.#begin(start.type === 'stage' ? start.interventions : [], untilMs), () => {
      this.#show(Math.min(untilMs, this.knownMs));
    });
  }

  /** The time that the page shows. */
  get timeMs(): number {
    return this.#timeMs;
  }

  /**
   * Whether the person has gone back. The cluster's lead over the page does not tell that: on a busy machine it has any
   * size.
   */
  get isPast(): boolean {
    return this.#timeMs < this.#shownMs;
  }

  /** Whether the worker has carried out all orders, and the page knows what came of them. */
  get isIdle(): boolean {
    return !this.#isBusy && this.replayed === null;
  }

  #show(timeMs: number): void {
    this.#timeMs = timeMs;
    this.#shownMs = Math.max(this.#shownMs, timeMs);
  }

  close(): void {
    clearTimeout(this.#resting);
    this.#worker?.terminate();
    this.#replay?.worker.terminate();
  }

  // --- replays -------------------------------------------------------------------------------------------------------

  /** Begins to run the cluster anew from its seed, up to a time. The present run stays until the page needs the other. */
  #begin(interventions: readonly Intervention[], untilMs: number): Replay {
    this.#replay?.worker.terminate();
    const worker = this.#makeWorker();
    const replay: Replay = {
      worker,
      record: new Record(),
      untilMs: rounded(untilMs),
      told: null,
      ready: null,
    };
    this.#replay = replay;
    worker.onmessage = ({ data }) => {
      replay.record.add(data.news);
      if (data.isThere) replay.told = data;
      if (replay.ready === null) return;
      if (data.isThere) return this.#finish(replay);
      this.replayed = Math.min(1, data.nowMs / replay.untilMs);
    };
    const start = this.#start.type === 'stage' ? { ...this.#start, interventions } : this.#start;
    worker.postMessage({ type: 'start', start, untilMs: replay.untilMs });
    return replay;
  }

  /** Goes on with the replayed run as soon as it is there. */
  #takeOver(replay: Replay, ready: () => void): void {
    replay.ready = ready;
    this.replayed = 0;
    // What the present worker still tells belongs to a future that is given up.
    if (this.#worker !== null) this.#worker.onmessage = null;
    if (replay.told !== null) this.#finish(replay);
  }

  #finish({ worker, record, told, ready }: Replay): void {
    this.#worker?.terminate();
    this.#worker = worker;
    this.#replay = null;
    this.replayed = null;
    this.#orders = 0;
    this.#endSearch();
    this.#shownMs = 0;
    this.record = record;
    worker.onmessage = ({ data }) => this.#hear(data);
    if (told !== null) this.#hear({ ...told, news: [] });
    ready?.();
    for (const acts of this.#waiting.splice(0)) this.#send({ type: 'act', acts });
    this.onNews();
  }

  /** While the page rests at an earlier moment, a second cluster gets ready there. Then a person can act at once. */
  #restSoon(): void {
    clearTimeout(this.#resting);
    if (!this.isPast || this.#start.type === 'seed') return;
    this.#resting = setTimeout(() => {
      if (this.isPast && !this.isPlaying && this.replayed === null) this.#replayTo(this.timeMs);
    }, REST_MS);
  }

  #replayTo(timeMs: number): Replay {
    if (this.#replay?.untilMs === rounded(timeMs)) return this.#replay;
    const before = this.interventions.filter(({ nowMs }) => nowMs <= timeMs);
    return this.#begin(before, timeMs);
  }

  // --- the present run -----------------------------------------------------------------------------------------------

  #hear(told: FromWorker): void {
    this.record.add(told.news);
    this.knownMs = told.nowMs;
    this.trace = told.trace;
    this.end = told.end;
    // The cluster may have been ahead of the page when a person acted. The person wants to see what came of it.
    if (told.interventions.length > this.interventions.length && !this.isPast)
      this.#show(Math.max(this.timeMs, told.interventions.at(-1)?.nowMs ?? 0));
    this.interventions = told.interventions;
    this.#isBusy = !told.isThere || told.orders < this.#orders;
    if (!this.#isBusy && this.#sought !== null) {
      if (this.#isSeeking) this.seek(this.knownMs);
      else this.seekNext(this.#sought);
    }
    this.onNews();
  }

  #endSearch(): void {
    this.#sought = null;
    this.#isSeeking = false;
  }

  #send(message: ToWorker): void {
    this.#orders += 1;
    this.#isBusy = true;
    this.#worker?.postMessage(message);
  }

  /** Moves the shown time on by the time that has passed on the page. */
  frame(passedMs: number): void {
    if (!this.isPlaying || this.replayed !== null) return;
    const wanted = this.timeMs + Math.min(passedMs, FRAME_MS_MAX) * this.speed;
    this.#show(Math.min(wanted, this.knownMs));
    if (this.end !== null && this.timeMs >= this.knownMs) this.isPlaying = false;
    this.#goOn(wanted + AHEAD_MS * this.speed);
  }

  #goOn(untilMs: number): void {
    if (this.#isBusy || this.end !== null || untilMs <= this.knownMs) return;
    this.#send({ type: 'play', untilMs: rounded(untilMs) });
  }

  /** Shows another moment of what is known. */
  seek(timeMs: number): void {
    this.#endSearch();
    // The person has chosen this moment. What the person does next happens here, however little the cluster is ahead.
    this.#shownMs = this.knownMs;
    this.#show(Math.max(0, Math.min(timeMs, this.knownMs)));
    this.#restSoon();
  }

  /** Goes on to the next thing that happens, or to the next one that is worth a line. */
  seekNext(sought: Sought): void {
    this.isPlaying = false;
    const { record, timeMs } = this;
    const next = sought === 'step' ? record.stepAfter(timeMs) : record.momentAfter(timeMs);
    if (next !== null) return this.seek(next);
    if (this.replayed !== null || this.end !== null) return;
    this.#sought = sought;
    // The answer to an earlier order may have what is sought.
    if (this.#isBusy) return;
    this.#isSeeking = true;
    this.#send({
      type: 'seek',
      sought,
      untilMs: rounded(this.knownMs + SOUGHT_MS_MAX[sought]),
    });
  }

  stepBack(): void {
    this.isPlaying = false;
    this.seek(this.record.stepBefore(this.timeMs) ?? 0);
  }

  /** Does something at the shown time. If that is in the past, the run gets another future. */
  act(...acts: readonly Act[]): void {
    if (this.#start.type === 'seed') return;
    if (this.replayed === null && !this.isPast) return this.#send({ type: 'act', acts });
    this.#waiting.push(acts);
    if (this.replayed === null) this.#takeOver(this.#replayTo(this.timeMs), () => this.#show(this.knownMs));
  }
}

/** An address holds no more digits, and a replay must stop at the same time. It must not stop before the shown event. */
export function rounded(timeMs: number): number {
  const nearest = Math.round(timeMs * 1_000);
  return (nearest / 1_000 < timeMs ? nearest + 1 : nearest) / 1_000;
}
