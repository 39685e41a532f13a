/**
 * Controls playback: owns the playback position, and keeps the worker's cluster slightly ahead of it.
 *
 * Seeking backwards reads the recording. If the user then acts, the run branches: a new worker replays it from the seed
 * to that position, applies the action and continues.
 */

import type { FromWorker, SeekTarget, ToWorker } from '../protocol.ts';
import type { Action, Intervention } from '../world/interventions.ts';
import { Recording } from '../world/recording.ts';
import type { Start } from '../world/setting.ts';

/** How far the cluster runs ahead of playback, in milliseconds of real time. */
const LOOKAHEAD_MS = 60;
/** Caps the time per frame, so that playback does not jump after the tab was hidden. */
const FRAME_MS_MAX = 100;
/** After this long paused at an earlier position, the player prepares to branch there. */
const PREPARE_BRANCH_AFTER_MS = 250;
/** A seek stops after this much simulated time without a matching event. */
const SEEK_MS_MAX: { readonly [seekTarget in SeekTarget]: number } = { step: 1_000, highlight: 10_000 };

export interface WorkerPort {
  postMessage(message: ToWorker): void;
  onmessage: ((event: { readonly data: FromWorker }) => void) | null;
  terminate(): void;
}

/** A run that a separate worker replays from the seed to `untilMs`. */
interface Replay {
  readonly worker: WorkerPort;
  readonly recording: Recording;
  readonly untilMs: number;
  /** The worker's report on reaching `untilMs`; null until then. */
  report: FromWorker | null;
  /** Called on reaching `untilMs`; null if no caller is waiting yet. */
  onReady: (() => void) | null;
}

export class Player {
  recording = new Recording();
  /** How far the run has been simulated. */
  knownMs = 0;
  trace = '';
  end: FromWorker['end'] = null;
  interventions: readonly Intervention[] = [];
  isPlaying = false;
  /** Simulated milliseconds per real millisecond. */
  speed = 1 / 20;
  /** The progress of the replay that the page is waiting for, from 0 to 1; null if there is none. */
  replayProgress: number | null = null;
  /** Called when the run has advanced or branched. */
  onUpdate: () => void = () => {};
  readonly #makeWorker: () => WorkerPort;
  readonly #start: Start;
  #worker: WorkerPort | null = null;
  #timeMs = 0;
  /** The latest time of this run that the page has shown or offered on its slider. */
  #shownMs = 0;
  /** The number of commands sent to the current worker, and whether any is unfinished. */
  #commands = 0;
  #isBusy = false;
  /** Actions that the user took while a replay was in progress. */
  #queuedActions: (readonly Action[])[] = [];
  /** The number of the last command with actions, until the worker has reported them. */
  #actCommand: number | null = null;
  #replay: Replay | null = null;
  #prepareTimer: ReturnType<typeof setTimeout> | undefined;
  /** The kind of event that a pending seek is looking for, or null. */
  #seekTarget: SeekTarget | null = null;
  /** Whether the worker is executing that seek, as opposed to earlier commands. */
  #isSeeking = false;

  constructor(makeWorker: () => WorkerPort, start: Start, untilMs: number) {
    this.#makeWorker = makeWorker;
    this.#start = start;
    this.#switchTo(this.#startReplay(start.type === 'stage' ? start.interventions : [], untilMs), () => {
      this.#show(Math.min(untilMs, this.knownMs));
    });
  }

  /** The playback position. */
  get timeMs(): number {
    return this.#timeMs;
  }

  /**
   * Whether the user has rewound. `timeMs < knownMs` would not tell, because the worker also runs ahead during
   * playback.
   */
  get isRewound(): boolean {
    return this.#timeMs < this.#shownMs;
  }

  /** Whether the run has reached the position that it was opened at. */
  get isOpen(): boolean {
    return this.#worker !== null;
  }

  /** Whether the worker has executed all commands and reported their results. */
  get isIdle(): boolean {
    return !this.#isBusy && this.replayProgress === null;
  }

  /** Whether `interventions` still lacks an action that the user has taken. */
  get hasPendingActions(): boolean {
    return this.#queuedActions.length > 0 || this.#actCommand !== null;
  }

  #show(timeMs: number): void {
    this.#timeMs = timeMs;
    this.#shownMs = Math.max(this.#shownMs, timeMs);
  }

  close(): void {
    clearTimeout(this.#prepareTimer);
    this.#worker?.terminate();
    this.#replay?.worker.terminate();
  }

  // --- replays -------------------------------------------------------------------------------------------------------

  /** Starts replaying from the seed. The current run stays active until `#switchTo` is called. */
  #startReplay(interventions: readonly Intervention[], untilMs: number): Replay {
    this.#replay?.worker.terminate();
    const worker = this.#makeWorker();
    const replay: Replay = {
      worker,
      recording: new Recording(),
      untilMs: roundUpToMicros(untilMs),
      report: null,
      onReady: null,
    };
    this.#replay = replay;
    worker.onmessage = ({ data }) => {
      replay.recording.add(data.updates);
      if (data.isDone) replay.report = data;
      if (replay.onReady === null) return;
      if (data.isDone) return this.#finish(replay);
      this.replayProgress = Math.min(1, data.nowMs / replay.untilMs);
    };
    const start = this.#start.type === 'stage' ? { ...this.#start, interventions } : this.#start;
    worker.postMessage({ type: 'start', start, untilMs: replay.untilMs });
    return replay;
  }

  /** Switches to the replayed run as soon as it is ready. */
  #switchTo(replay: Replay, onReady: () => void): void {
    replay.onReady = onReady;
    this.replayProgress = 0;
    // Further reports from the current worker belong to the abandoned branch.
    if (this.#worker !== null) this.#worker.onmessage = null;
    if (replay.report !== null) this.#finish(replay);
  }

  #finish({ worker, recording, report, onReady }: Replay): void {
    this.#worker?.terminate();
    this.#worker = worker;
    this.#replay = null;
    this.replayProgress = null;
    this.#commands = 0;
    this.#actCommand = null;
    this.#endSearch();
    this.#shownMs = 0;
    this.recording = recording;
    worker.onmessage = ({ data }) => this.#onReport(data);
    if (report !== null) this.#onReport({ ...report, updates: [] });
    onReady?.();
    for (const actions of this.#queuedActions.splice(0)) this.#send({ type: 'act', actions });
    this.onUpdate();
  }

  /** While paused at an earlier position, replays to it in a second worker, so that an action there applies at once. */
  #prepareBranchSoon(): void {
    clearTimeout(this.#prepareTimer);
    if (!this.isRewound || this.#start.type === 'seed') return;
    this.#prepareTimer = setTimeout(() => {
      if (this.isRewound && !this.isPlaying && this.replayProgress === null) this.#replayTo(this.timeMs);
    }, PREPARE_BRANCH_AFTER_MS);
  }

  #replayTo(timeMs: number): Replay {
    if (this.#replay?.untilMs === roundUpToMicros(timeMs)) return this.#replay;
    const before = this.interventions.filter(({ nowMs }) => nowMs <= timeMs);
    return this.#startReplay(before, timeMs);
  }

  // --- the current run -----------------------------------------------------------------------------------------------

  #onReport(report: FromWorker): void {
    this.recording.add(report.updates);
    this.knownMs = report.nowMs;
    this.trace = report.trace;
    this.end = report.end;
    // The cluster may have been ahead of playback when the user acted, so jump to the action.
    if (report.interventions.length > this.interventions.length && !this.isRewound)
      this.#show(Math.max(this.timeMs, report.interventions.at(-1)?.nowMs ?? 0));
    this.interventions = report.interventions;
    if (report.commands >= (this.#actCommand ?? 0)) this.#actCommand = null;
    this.#isBusy = !report.isDone || report.commands < this.#commands;
    if (!this.#isBusy && this.#seekTarget !== null) {
      if (this.#isSeeking) this.seek(this.knownMs);
      else this.seekNext(this.#seekTarget);
    }
    this.onUpdate();
  }

  #endSearch(): void {
    this.#seekTarget = null;
    this.#isSeeking = false;
  }

  #send(message: ToWorker): void {
    this.#commands += 1;
    if (message.type === 'act') this.#actCommand = this.#commands;
    this.#isBusy = true;
    this.#worker?.postMessage(message);
  }

  /** Advances the playback position by the elapsed real time. */
  frame(elapsedMs: number): void {
    if (!this.isPlaying || this.replayProgress !== null) return;
    const targetMs = this.timeMs + Math.min(elapsedMs, FRAME_MS_MAX) * this.speed;
    this.#show(Math.min(targetMs, this.knownMs));
    if (this.end !== null && this.timeMs >= this.knownMs) this.isPlaying = false;
    this.#advanceWorker(targetMs + LOOKAHEAD_MS * this.speed);
  }

  #advanceWorker(untilMs: number): void {
    if (this.#isBusy || this.end !== null || untilMs <= this.knownMs) return;
    this.#send({ type: 'play', untilMs: roundUpToMicros(untilMs) });
  }

  /** Moves the playback position within the recording. */
  seek(timeMs: number): void {
    this.#endSearch();
    // The user chose this position, so the next action applies here, however small the worker's lead.
    this.#shownMs = this.knownMs;
    this.#show(Math.max(0, Math.min(timeMs, this.knownMs)));
    this.#prepareBranchSoon();
  }

  /** Seeks to the next step or the next entry in the event list. */
  seekNext(seekTarget: SeekTarget): void {
    this.isPlaying = false;
    const { recording, timeMs } = this;
    const next = seekTarget === 'step' ? recording.stepAfter(timeMs) : recording.highlightAfter(timeMs);
    if (next !== null) return this.seek(next);
    if (this.replayProgress !== null || this.end !== null) return;
    this.#seekTarget = seekTarget;
    // The report for an earlier command may already contain a match.
    if (this.#isBusy) return;
    this.#isSeeking = true;
    this.#send({
      type: 'seek',
      seekTarget,
      untilMs: roundUpToMicros(this.knownMs + SEEK_MS_MAX[seekTarget]),
    });
  }

  stepBack(): void {
    this.isPlaying = false;
    this.seek(this.recording.stepBefore(this.timeMs) ?? 0);
  }

  /** Applies actions at the playback position. If that is in the past, the run branches. */
  act(...actions: readonly Action[]): void {
    if (this.#start.type === 'seed') return;
    if (this.replayProgress === null && !this.isRewound) return this.#send({ type: 'act', actions });
    this.#queuedActions.push(actions);
    if (this.replayProgress === null)
      this.#switchTo(this.#replayTo(this.timeMs), () => this.#show(this.knownMs));
  }
}

/** Rounds up to the URL's precision, so that a replay stops at the same time and never before the displayed event. */
export function roundUpToMicros(timeMs: number): number {
  const nearest = Math.round(timeMs * 1_000);
  return (nearest / 1_000 < timeMs ? nearest + 1 : nearest) / 1_000;
}
