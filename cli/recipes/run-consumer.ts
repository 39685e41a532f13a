/**
 * Runs the CMD of `bramble consume` for each record or batch.
 *
 * Invariant: the consumer's position advances past a record only after CMD has exited with 0, and without
 * --finishes-work only if no termination signal came first.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { describeSkippedGap } from '../../core/client/data/gap-errors.ts';
import { describeRecords } from '../../core/client/recipes/consumer-run.ts';
import { startWaitMs } from '../../core/client/recipes/consumers.ts';
import type { BatchHandler, Client, ConsumeOptions, LogRecord } from '../../core/index.ts';
import { outageReporter } from '../../host/connection/client.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import { supervise } from '../../service-manager/supervisor/supervisor.ts';

export interface ConsumerPlan extends Pick<ConsumeOptions, 'from' | 'follow' | 'ttlMs' | 'waitMs'> {
  readonly log: string;
  readonly name: string;
  /** Null if CMD receives one record as it is. */
  readonly batch: number | null;
  readonly graceMs: number | null;
  readonly timeLimitMs: number | null;
  readonly skipGaps: boolean;
}

/** The delays before each check of the lock's queue, which shows a request only once it is committed. */
const QUEUE_CHECK_DELAYS_MS = [0, 1_000, 5_000];

/** `onQueued` also fires if a free lock is slow to commit, as on an SD card, so this checks for a queue. */
async function reportStandby(context: Context, client: Client, { log, name }: ConsumerPlan): Promise<void> {
  for (const delayMs of QUEUE_CHECK_DELAYS_MS) {
    await sleep(delayMs, null, { ref: false });
    const lock = await client.locks.find(`${log}.consumer.${name}`).catch(() => null);
    if (lock?.waiters.length)
      return notice(context, `Consumer "${name}" is running elsewhere; waiting to take over.`);
  }
}

/** The lines of `read --json`. */
const jsonLines = (records: readonly LogRecord[]): Buffer =>
  Buffer.from(records.map((record) => `${JSON.stringify(record)}\n`).join(''));

export function runConsumer(context: Context, plan: ConsumerPlan): Promise<number> {
  const { output } = context;
  const { log, name, batch, graceMs, timeLimitMs, skipGaps, ...options } = plan;
  return supervise(context, { waitMs: startWaitMs(options) }, async (client, supervisor) => {
    await refuseFormerHolder(context, client, `${log}.consumer.${name}`);
    const { interrupted, program, job } = supervisor;
    let stdoutExit: number | null = null;
    context.outliveStdout((failed) => {
      stdoutExit = failed ? EXIT.unknown : EXIT.fine;
    });
    const handle: BatchHandler = async (records, { lock, commit }) => {
      const { offset, time, data } = records[0] as LogRecord;
      const subject = `${describeRecords(records)} of "${log}"`;
      // After a suspend, the wrapper may not have reported the end of the previous run yet.
      await job.whenIdle();
      interrupted.throwIfAborted();
      const variables = {
        BRAMBLE_LOG: log,
        BRAMBLE_CONSUMER: name,
        BRAMBLE_OFFSET: String(offset),
        BRAMBLE_RECORD_TIME: time?.toISOString() ?? '',
      };
      const input = batch === null ? data : jsonLines(records);
      const result = await supervisor.run(client, lock, { variables, input, graceMs, timeLimitMs });
      const exit = result.exitCode();
      if (result.isStopped) {
        // Release the lock, so that `consume` queues for it again instead of failing on the error below.
        await lock.release().catch(() => {});
        await job.whenIdle();
      }
      if (exit !== EXIT.fine) {
        const outcome = result.isStopped ? 'was stopped' : `failed with exit code ${exit}`;
        throw new CommandError(`${program} ${outcome} at ${subject}`, exit);
      }
      if (supervisor.isCutShort(exit) && !context.settings.switch('finishes-work')) {
        output.message(`${program} was interrupted, so ${subject} will be delivered again`);
        throw interrupted.reason;
      }
      await commit();
      const count = batch === null ? undefined : records.length;
      if (context.settings.switch('json')) await output.json({ log, consumer: name, offset, count });
      // Nobody would learn of further records.
      if (stdoutExit !== null) throw new CommandError('stdout is closed', stdoutExit);
    };
    const onGap = (error: Error): void => output.message(describeSkippedGap(error));
    try {
      const consuming = client.consumers.consume(log, name, handle, {
        ...options,
        batch: batch ?? 1,
        signal: interrupted,
        onQueued: () => void reportStandby(context, client, plan),
        onOutage: outageReporter(context),
        onGap: skipGaps ? onGap : undefined,
      });
      await supervisor.unlessAbandoned(consuming);
    } catch (error) {
      if (stdoutExit !== null) return stdoutExit;
      // A signal is the normal end of a consumer that follows its log.
      if (error !== interrupted.reason || options.follow === false) throw error;
    }
    return EXIT.fine;
  });
}
