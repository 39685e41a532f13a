/**
 * Runs the CMD of `bramble consume` for each record.
 *
 * Invariant: the consumer's position advances past a record only after CMD has exited with 0 on its own.
 */

import type { ConsumeOptions, RecordHandler } from '../../index.ts';
import { retryNotice } from '../client.ts';
import { notice } from '../io/report.ts';
import { supervise } from '../lock/supervisor.ts';
import type { Context } from '../parsing/command.ts';
import { CommandError, EXIT } from '../process/exit.ts';

export interface ConsumerPlan extends Pick<ConsumeOptions, 'from' | 'follow' | 'ttlMs'> {
  readonly log: string;
  readonly name: string;
  readonly graceMs: number | null;
  readonly skipGaps: boolean;
}

export function runConsumer(context: Context, plan: ConsumerPlan): Promise<number> {
  const { output } = context;
  const { log, name, graceMs, skipGaps, ...options } = plan;
  return supervise(context, async (client, supervisor) => {
    const { interrupted, program, job } = supervisor;
    const handle: RecordHandler = async ({ offset, data }, { lock, commit }) => {
      // After a suspend, the wrapper may not have reported the end of the previous run yet.
      await job.whenIdle();
      interrupted.throwIfAborted();
      const variables = { BRAMBLE_LOG: log, BRAMBLE_CONSUMER: name, BRAMBLE_OFFSET: String(offset) };
      const result = await supervisor.run(client, lock, { variables, input: data, graceMs });
      const exit = result.exitCode();
      if (result.isStopped) {
        // Release the lock, so that `consume` queues for it again instead of failing on the error below.
        await lock.release().catch(() => {});
        await job.whenIdle();
      }
      if (exit !== EXIT.fine) {
        const outcome = result.isStopped ? 'was stopped' : `failed with exit code ${exit}`;
        throw new CommandError(`${program} ${outcome} at record ${offset} of "${log}"`, exit);
      }
      await commit();
      if (context.settings.switch('json')) await output.json({ log, consumer: name, offset });
    };
    const onGap = ({ message }: Error): void =>
      output.message(message.replace(/seek the consumer to continue.*/, 'continuing with the oldest record'));
    try {
      await client.consumers.consume(log, name, handle, {
        ...options,
        signal: interrupted,
        onQueued: () => notice(context, `Consumer "${name}" is running elsewhere; waiting to take over.`),
        onOutage: (error) => output.message(retryNotice(error)),
        onGap: skipGaps ? onGap : undefined,
      });
    } catch (error) {
      // A signal is the normal end of a consumer that follows its log.
      if (error !== interrupted.reason || options.follow === false) throw error;
    }
    return EXIT.fine;
  });
}
