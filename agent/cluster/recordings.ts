/**
 * `GET /api/recording`: collects every server's recording from its agent and converts the times to the local clock.
 *
 * Invariant: a recording takes megabytes and any client may request one, so the agent builds one response at a time,
 * pauses after each, and shares it among all requests that arrived before the build started.
 */

import type { Clock } from 'bramble';
import * as z from 'zod/mini';
import type { Recording, ServerRecording } from '../api.ts';
import { clockShift } from '../collectors/clock-shift.ts';
import type { AgedReport } from '../collectors/other-agents.ts';
import { fault, list, number, readJson, text } from '../collectors/read-json.ts';
import { get } from '../http/get.ts';
import { FRESH_MS } from './view.ts';

/** The minimum time between the end of one build and the start of the next. */
const BUILD_GAP_MS = 500;
/** Allows for the other agent waiting a second for its server, and BUILD_GAP_MS after its previous build. */
const RESPONSE_TIMEOUT_MS = 8_000;
/** The size limit of another agent's recording. That of a busy leader in a cluster of nine fits. */
const RECORDING_BYTES_MAX = 16 * 1_048_576;

/** An array of numbers, checked without a schema call per item because a recording has hundreds of thousands. */
const numberArray = z.custom<number[]>((value) => Array.isArray(value) && value.every(Number.isFinite));
const span = { fromMs: number, untilMs: z.nullable(number) };
const recording = z.object({
  servers: list(
    z.object({
      node: text,
      clockMs: number,
      fromMs: number,
      untilMs: number,
      states: list(z.object({ atMs: number, role: text, term: number, leader: text, votedFor: text })),
      series: list(z.object({ way: text, peer: text, message: text, notes: numberArray })),
      silences: list(z.object(span)),
      faults: list(z.object({ ...span, fault })),
    }),
  ),
});

export interface RecordingsOptions {
  readonly clock: Clock;
  readonly local: () => Promise<ServerRecording>;
  readonly others: () => readonly AgedReport[];
}

/** Coalesces concurrent calls: callers share the next result of `build`, and runs never overlap. */
function coalesce(clock: Clock, build: () => Promise<Recording>): () => Promise<Uint8Array> {
  let nextResult: Promise<Uint8Array> | null = null;
  let previousBuild: Promise<unknown> = Promise.resolve();
  let nextBuildAtMs = Number.NEGATIVE_INFINITY;
  const run = async (): Promise<Uint8Array> => {
    await previousBuild;
    const waitMs = nextBuildAtMs - clock.now();
    if (waitMs > 0) await new Promise<void>((resolve) => clock.after(waitMs, resolve));
    nextResult = null;
    const result = build().then((value) => Buffer.from(`${JSON.stringify(value)}\n`));
    const startGap = (): void => {
      nextBuildAtMs = clock.now() + BUILD_GAP_MS;
    };
    previousBuild = result.then(startGap, startGap);
    return result;
  };
  return () => (nextResult ??= run());
}

export class Recordings {
  readonly #options: RecordingsOptions;
  readonly #local: () => Promise<Uint8Array>;
  readonly #all: () => Promise<Uint8Array>;

  constructor(options: RecordingsOptions) {
    this.#options = options;
    this.#local = coalesce(options.clock, async () => ({ servers: [await options.local()] }));
    this.#all = coalesce(options.clock, () => this.#gather());
  }

  /** Returns a serialized Recording that was taken after this call started. */
  json({ here }: { readonly here: boolean }): Promise<Uint8Array> {
    return here ? this.#local() : this.#all();
  }

  async #gather(): Promise<Recording> {
    const { local, others: otherAgents } = this.#options;
    const requests = otherAgents().flatMap(({ report: { node }, msAgo }) =>
      node.agent === null || msAgo >= FRESH_MS ? [] : [this.#fetchRecording(node.id, node.agent)],
    );
    return { servers: (await Promise.all([local(), ...requests])).filter((server) => server !== null) };
  }

  /** Returns null if the agent is unresponsive, or its response is invalid. */
  async #fetchRecording(node: string, url: string): Promise<ServerRecording | null> {
    const { clock } = this.#options;
    try {
      const sentAtMs = clock.now();
      const response = await get(`${url}/api/recording?here=1`, RESPONSE_TIMEOUT_MS);
      const receivedAtMs = clock.now();
      const [server] = (recording.parse(await readJson(response, RECORDING_BYTES_MAX)) as Recording).servers;
      if (server?.node !== node) return null;
      // The other agent may wait before it reads its recording, but it responds immediately afterwards.
      const otherMs = server.clockMs;
      const isSameClock = clockShift({ sentAtMs, otherMs, receivedAtMs }) === 0;
      return isSameClock ? server : { ...server, clockMs: receivedAtMs };
    } catch {
      return null;
    }
  }
}
