/** `bramble work wait`: waits for a batch of jobs, and shows its progress. */

import { startWaitMs } from '../../core/client/recipes/consumers.ts';
import type { BatchProgress } from '../../core/index.ts';
import { outageReporter, withClient } from '../client.ts';
import { notice } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import { EXIT } from '../process/exit.ts';

const BAR_CHARACTERS = 20;
/** Workers that start with the batch join within this time. After it, the queue's name may be mistyped. */
const NO_WORKER_NOTICE_MS = 10_000;

export function progressLine({ total, waiting, running, parked, workers }: BatchProgress): string {
  const ended = Math.max(0, total - waiting - running);
  const filled = total === 0 ? BAR_CHARACTERS : Math.floor((BAR_CHARACTERS * ended) / total);
  const parts = [
    `${ended}/${total}`,
    `${running} running`,
    ...(parked > 0 ? [`${parked} parked`] : []),
    workers === 1 ? '1 worker' : `${workers || 'no'} workers`,
  ];
  return `[${'#'.repeat(filled).padEnd(BAR_CHARACTERS, '-')}] ${parts.join(', ')}`;
}

export function waitForBatch(
  context: Context,
  { log, name, from }: { readonly log: string; readonly name: string; readonly from: number | undefined },
): Promise<number> {
  const { output, settings } = context;
  const reportNoWorker = (): void => notice(context, `Queue "${name}" of "${log}" has no worker; waiting.`);
  let noWorkerTimer: NodeJS.Timeout | undefined;
  const onProgress = (progress: BatchProgress): void => {
    if (progress.workers > 0 || progress.waiting === 0) clearTimeout(noWorkerTimer);
    else noWorkerTimer ??= setTimeout(reportNoWorker, NO_WORKER_NOTICE_MS).unref();
    if (!settings.switch('quiet')) output.progress(progressLine(progress));
  };
  const startWait = { waitMs: startWaitMs({ follow: false }) };
  return withClient(
    context,
    async (client) => {
      const batch = await client.queues.wait(log, name, {
        from,
        onProgress,
        onOutage: outageReporter(context),
      });
      const { to, total, parked } = batch;
      if (settings.switch('json'))
        await output.json({ log, queue: name, from: batch.from, to, total, parked });
      if (parked === 0) {
        if (!settings.switch('json')) notice(context, `Finished ${total} ${total === 1 ? 'job' : 'jobs'}.`);
        return EXIT.fine;
      }
      const subject = parked === 1 ? '1 job is' : `${parked} jobs are`;
      output.message(
        `The batch has ended, but ${subject} parked; see bramble work parked ${log} --name ${name}`,
      );
      return EXIT.no;
    },
    { endless: true, startWait },
  );
}
