/** `bramble work wait`: waits for a batch of jobs, and shows its progress. */

import { startWaitMs } from '../../core/client/recipes/consumers.ts';
import type { BatchProgress, Client } from '../../core/index.ts';
import { outageReporter, withClient } from '../../host/connection/client.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { printResults } from './tagged-results.ts';

const BAR_CHARACTERS = 20;
/** Workers that start with the batch join within this time. After it, the queue's name may be mistyped. */
const NO_WORKER_NOTICE_MS = 3_000;

interface WaitPlan {
  readonly log: string;
  readonly name: string;
  readonly from: number | undefined;
  /** The log whose tagged results are printed at the end. */
  readonly results: string | null;
}

const jobsAre = (count: number): string => (count === 1 ? '1 job is' : `${count} jobs are`);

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

async function describeAbsence(client: Client, { log, name }: WaitPlan): Promise<string> {
  const names = (await client.queues.list(log)).map((queue) => queue.name);
  if (names.includes(name)) return `Queue "${name}" of "${log}" has no worker; waiting.`;
  const others = names.length === 0 ? '' : ` The log has these queues: ${names.join(', ')}.`;
  return `Queue "${name}" of "${log}" does not exist, and has no worker; waiting for one to create it.${others}`;
}

function waitWithProgress(context: Context, client: Client, plan: WaitPlan): Promise<BatchProgress> {
  let noWorkerTimer: NodeJS.Timeout | undefined;
  const stopTimer = (): void => {
    clearTimeout(noWorkerTimer);
    noWorkerTimer = undefined;
  };
  // The wait itself reports an outage.
  const reportNoWorker = (): Promise<unknown> =>
    describeAbsence(client, plan).then((text) => noWorkerTimer && notice(context, text), stopTimer);
  const onProgress = (progress: BatchProgress): void => {
    if (progress.workers > 0 || progress.waiting === 0) stopTimer();
    else noWorkerTimer ??= setTimeout(reportNoWorker, NO_WORKER_NOTICE_MS).unref();
    if (!context.settings.switch('quiet')) context.output.progress(progressLine(progress));
  };
  return client.queues.wait(plan.log, plan.name, {
    from: plan.from,
    onProgress,
    onOutage: outageReporter(context),
  });
}

async function report(
  context: Context,
  client: Client,
  plan: WaitPlan,
  batch: BatchProgress,
): Promise<number> {
  const { output, settings } = context;
  const { log, name, results } = plan;
  const { from, to, total, parked, skipped = 0 } = batch;
  const missing = results === null ? [] : await printResults(context, client, plan, results, batch);
  if (settings.switch('json') && results === null)
    await output.json({ log, queue: name, from, to, total, parked, skipped: batch.skipped });
  const problems = [
    parked > 0 && `${jobsAre(parked)} parked; see bramble work parked ${log} --name ${name}`,
    skipped > 0 && `${jobsAre(skipped)} older than the queue, and never ran`,
    missing.length > parked + skipped &&
      `${jobsAre(missing.length)} without a tagged result in "${results}", first job ${missing[0]}. A job has one if its worker had --results ${results} --tag, and it was not dropped`,
  ].filter(Boolean);
  for (const problem of problems) output.message(`The batch has ended, but ${problem}`);
  if (problems.length > 0) return EXIT.no;
  if (!settings.switch('json')) notice(context, `Finished ${total} ${total === 1 ? 'job' : 'jobs'}.`);
  return EXIT.fine;
}

export function waitForBatch(context: Context, plan: WaitPlan): Promise<number> {
  return withClient(
    context,
    async (client) => report(context, client, plan, await waitWithProgress(context, client, plan)),
    { endless: true, startWait: { waitMs: startWaitMs({ follow: false }) } },
  );
}
