/**
 * Controls playback: owns the playback position, and keeps the worker's cluster slightly ahead of it.
 *
 * Seeking backwards reads the recording. If the user then acts, the run branches: a new worker replays it from the seed
 * to that position, applies the action and continues.
 */

import type { FromWorker, Sought, ToWorker } from '../protocol.ts';
import type { Act, Intervention } from '../world/interventions.ts';
import { Record } from '../world/record.ts';
import type { Start } from '../world/setting.ts';

/** How far the cluster runs ahead of playback, in milliseconds of real time. */
const AHEAD_MS = 60;
/** Caps the time per frame, so that playback does not jump after the tab was hidden. */
const FRAME_MS_MAX = 100;
/** After this long paused at an earlier position, the player prepares to branch there. */
const REST_MS = 250;
/** A seek stops after this much simulated time without a matching event. */
const SOUGHT_MS_MAX: { readonly [sought in Sought]: number } = { step: 1_000, moment: 10_000 };

export interface WorkerPort {
  postMessage(message: ToWorker): void;
  onmessage: ((event: { readonly data: FromWorker }) => void) | null;
  terminate(): void;
}

/** A run that a separate worker replays from the seed to `untilMs`. */
interface Replay {
  readonly worker: WorkerPort;
  readonly record: Record;
  readonly untilMs: number;
  /** The worker's report on reaching `untilMs`; null until then. */
  told: FromWorker | null;
  /** Called on reaching `untilMs`; null if no caller is waiting yet. */
  ready: (() => void) | null;
}

export class Player {
  record = new Record();
  /** How far the run has been simulated. */
  knownMs = 0;
  trace = '';
  end: FromWorker['end'] = null;
  interventions: readonly Intervention[] = [];
  isPlaying = false;
  /** Simulated milliseconds per real millisecond. */
  speed = 1 / 20;
  /** The progress of the replay that the page is waiting for, from 0 to 1; null if there is none. */
  replayed: number | null = null;
  /** Called when the run has advanced or branched. */
  onNews: () => void = () => {};
  readonly #makeWorker: () => WorkerPort;
  readonly #start: Start;
  #worker: WorkerPort | null = null;
  #timeMs = 0;
  /** The latest time of this run that the page has shown or offered on its slider. */
  #shownMs = 0;
  /** The number of commands sent to the current worker, and whether any is unfinished. */
  #orders = 0;
  #isBusy = false;
  /** Actions that the user took while a replay was in progress. */
  #waiting: (readonly Act[])[] = [];
  #replay: Replay | null = null;
  #resting: ReturnType<typeof setTimeout> | undefined;
  /** The kind of event that a pending seek is looking for, or null. */
  #sought: Sought | null = null;
  /** Whether the worker is executing that seek, as opposed to earlier commands. */
  #isSeeking = false;

  constructor(makeWorker: () => WorkerPort, start: Start, untilMs: number) {
    this.#makeWorker = makeWorker;
    this.#start = start;
    this.#takeOver(this.#begin(start.type === 'stage' ? start.interventions : [], untilMs), () => {
      this.#show(Math.min(untilMs, this.knownMs));
    });
  }

  /** The playback position. */
  get timeMs(): number {
    return this.#timeMs;
  }

  /** Whether the user has rewound. The worker's lead does not indicate this: on a busy machine it can be any size. */
  get isPast(): boolean {
    return this.#timeMs < this.#shownMs;
  }

  /** Whether the worker has executed all commands and reported their results. */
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

  /** Starts replaying from the seed. The current run stays active until `#switchTo` is called. */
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

  /** Switches to the replayed run as soon as it is ready. */
  #takeOver(replay: Replay, ready: () => void): void {
    replay.ready = ready;
    this.replayed = 0;
    // Further reports from the current worker belong to the abandoned branch.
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

  /** While paused at an earlier position, replays to it in a second worker, so that an action there applies at once. */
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

  // --- the current run -----------------------------------------------------------------------------------------------

  #hear(told: FromWorker): void {
    this.record.add(told.news);
    this.knownMs = told.nowMs;
    this.trace = told.trace;
    this.end = told.end;
    // The cluster may have been ahead of playback when the user acted, so jump to the action.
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

  /** Advances the playback position by the elapsed real time. */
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

  /** Moves the playback position within the recording. */
  seek(timeMs: number): void {
    this.#endSearch();
    // The user chose this position, so the next action applies here, however small the worker's lead.
    this.#shownMs = this.knownMs;
    this.#show(Math.max(0, Math.min(timeMs, this.knownMs)));
    this.#restSoon();
  }

  /** Seeks to the next step or the next entry in the event list. */
  seekNext(sought: Sought): void {
    this.isPlaying = false;
    const { record, timeMs } = this;
    const next = sought === 'step' ? record.stepAfter(timeMs) : record.momentAfter(timeMs);
    if (next !== null) return this.seek(next);
    if (this.replayed !== null || this.end !== null) return;
    this.#sought = sought;
    // The report for an earlier command may already contain a match.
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

  /** Applies actions at the playback position. If that is in the past, the run branches. */
  act(...acts: readonly Act[]): void {
    if (this.#start.type === 'seed') return;
    if (this.replayed === null && !this.isPast) return this.#send({ type: 'act', acts });
    this.#waiting.push(acts);
    if (this.replayed === null) this.#takeOver(this.#replayTo(this.timeMs), () => this.#show(this.knownMs));
  }
}

/** Rounds up to the URL's precision, so that a replay stops at the same time and never before the displayed event. */
export function rounded(timeMs: number): number {
  const nearest = Math.round(timeMs * 1_000);
  return (nearest / 1_000 < timeMs ? nearest + 1 : nearest) / 1_000;
}
