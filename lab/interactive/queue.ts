/** `bramble lab --queue`: a work queue with one worker on each node, whose jobs move when their node is cut off. */

import { setTimeout as sleep } from 'node:timers/promises';
import { BrambleError, type Client, RefusedError } from 'bramble';
import type { ClusterView } from '../../agent/api.ts';
import type { Lab } from '../local/with-lab.ts';
import { connectFrom } from './node-client.ts';

/** Outside the prefix `lab-`, whose logs the workload deletes. */
const LOG = 'demo-frames';
const NAME = 'render';
const BACKLOG_JOBS = 20;
/** Long enough to read the Services page, and to cut off the node of a certain job. */
const JOB_MS = 8_000;
const TTL_MS = 3_000;
/** A class may interrupt one job many times. */
const ATTEMPTS = 100;
const KEEP_BYTES = 1_000_000;
const RETRY_MS = 1_000;

class DemoQueue {
  readonly #lab: Lab;
  readonly #stop: AbortSignal;
  /** The node on which each unfinished job last started. */
  readonly #startedOn = new Map<number, string>();

  constructor(lab: Lab, stop: AbortSignal) {
    this.#lab = lab;
    this.#stop = stop;
  }

  /** Keeps a worker running, even if a user deletes the log. `delayMs` keeps the workers' jobs from ending together. */
  async runWorker(client: Client, node: string, delayMs: number): Promise<void> {
    const signal = this.#stop;
    let reported = '';
    for (let pauseMs = delayMs; !signal.aborted; pauseMs = RETRY_MS) {
      try {
        await sleep(pauseMs, null, { signal });
        await fillLog(client);
        await this.#work(client, node);
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof BrambleError)) throw error;
        if (error.message !== reported)
          this.#lab.printer.emit('queue', `${node}’s worker waits: ${error.message}`);
        reported = error.message;
      }
    }
  }

  #work(client: Client, node: string): Promise<void> {
    const { emit } = this.#lab.printer;
    const options = { attempts: ATTEMPTS, ttlMs: TTL_MS, holder: node, signal: this.#stop, onGap: () => {} };
    return client.queues.work(
      LOG,
      NAME,
      async ({ offset }, { attempt, lock, commit }) => {
        const before = this.#startedOn.get(offset);
        this.#startedOn.set(offset, node);
        const move = before === node ? `restarted on ${node}` : `moved from ${before} to ${node}`;
        if (before !== undefined)
          emit('job-moved', `job ${offset} ${move}, attempt ${attempt}`, { offset, from: before, to: node });
        try {
          await sleep(JOB_MS, null, { signal: AbortSignal.any([lock.signal, this.#stop]) });
        } catch (error) {
          if (!this.#stop.aborted)
            emit('job-lost', `${node}’s worker lost its lease, and abandons job ${offset}`, { offset, node });
          throw error;
        }
        // Each job submits another, so the backlog stays the same for as long as each is committed exactly once.
        await commit([{ append: LOG, data: `frame ${offset + BACKLOG_JOBS}` }]);
        this.#startedOn.delete(offset);
      },
      options,
    );
  }
}

/** Creates the log with its first jobs, unless it has had any. The key makes that safe for all workers at once. */
async function fillLog(client: Client): Promise<void> {
  await client.logs.create(LOG, { keep: { bytes: KEEP_BYTES } }).catch((error: unknown) => {
    if (!(error instanceof RefusedError && error.reason === 'log-exists')) throw error;
  });
  const { count, cursor } = await client.read(LOG, { limit: 0 });
  const jobs = Array.from({ length: BACKLOG_JOBS }, (_, at) => ({ append: LOG, data: `frame ${at}` }));
  if (count === 0) await client.write(jobs, { idempotencyKey: `${LOG} ${cursor}` });
}

/** Resolves when `stop` has aborted and the workers have ended. `faults` returns the active faults. */
export async function runQueue(
  lab: Lab,
  faults: () => ClusterView['faults'],
  stop: AbortSignal,
): Promise<void> {
  const description = lab.cluster.describe();
  const queue = new DemoQueue(lab, stop);
  const hint = 'the console’s Services page shows its jobs; cut a node off to see one move';
  lab.printer.emit('queue', `each node has a worker of the queue "${NAME}" of "${LOG}": ${hint}`);
  await Promise.all(
    description.servers.map(async ({ id }, at, { length }) => {
      // At the end, a worker that is cut off must be able to return its job.
      await using client = await connectFrom(id, description, () => (stop.aborted ? [] : faults()));
      await queue.runWorker(client, id, (at * JOB_MS) / length);
    }),
  );
}
