/** The rules about registered services, periodic jobs, consumers and queues. No IO. */

import type { Facts, JobFacts, LockFacts, QueueFacts, RecipeFacts } from './facts.ts';
import { nodeOf, placeOf } from './places.ts';
import { type Code, type Finding, judge, note } from './ranking.ts';
import { remedyForHeldQueue, remedyForMissingWorkers, remedyForParkedJobs } from './remedies.ts';
import { listed, type ServiceRow } from './row.ts';
import { withFailedWorkers } from './worker-rows.ts';

const BLANK = { on: [], standbys: [], details: [], problems: [] } as const;

/** The finding for a code in the facts, which a gateway of a later release may have sent. */
function findingOf(code: string, known: readonly [Code, ...Code[]]): Finding {
  const own = known.find((each) => each === code);
  return own === undefined ? { code: known[0], unknownState: code.replaceAll('-', ' ') } : { code: own };
}

const POSITIONS = ['trimmed', 'log-replaced', 'log-deleted'] as const;
const QUEUE_PROBLEMS = ['stalled', 'too-many-delayed'] as const;

function instancesRow(name: string, instances: RecipeFacts['instances']): ServiceRow {
  const on = instances.map(({ address }) => address);
  const count = note(`${on.length} ${on.length === 1 ? 'instance' : 'instances'}`);
  return { ...BLANK, kind: 'service', name, ...judge([count]), on };
}

function describeOverdue({ formatSpan }: Facts, { status, dueMsAgo }: JobFacts): string {
  if (dueMsAgo < 0) return 'its record is dated in the future, so a clock is wrong';
  const cause = status === 'succeeded' ? ', but no node has started a new run' : '';
  return `a success was due ${formatSpan(dueMsAgo)} ago${cause}`;
}

function jobRow(facts: Facts, job: JobFacts): ServiceRow {
  const { formatSpan } = facts;
  const { name, node, status, exitCode, startedMsAgo, succeededMsAgo, nextPeriodInMs, overdue } = job;
  const when = (msAgo: number): string =>
    msAgo < 0 ? `in ${formatSpan(-msAgo)}` : `${formatSpan(msAgo)} ago`;
  const findings = [note(`last run ${when(startedMsAgo)}: ${status}${exitCode ? `, exit ${exitCode}` : ''}`)];
  if (status !== 'succeeded' && status !== 'running') {
    const detail = succeededMsAgo === null ? 'never succeeded' : `last success ${when(succeededMsAgo)}`;
    findings.push({ ...findingOf(status, ['failed', 'lost']), detail });
  }
  if (nextPeriodInMs !== null) findings.push(note(`next period ${when(-nextPeriodInMs)}`));
  if (overdue) findings.push({ code: 'overdue', problem: describeOverdue(facts, job) });
  return { ...BLANK, kind: 'job', name, ...judge(findings), on: [node] };
}

/** The finding for a consumer whose lock nobody holds. */
export const stoppedConsumer = (lag: number): Finding => ({ code: lag > 0 ? 'not-running' : 'idle' });

function consumerRow(
  { nodes, locks }: Facts,
  { log, name, lag, state }: RecipeFacts['consumers'][number],
  lock: LockFacts | undefined,
): ServiceRow {
  const on = lock?.holder ? [placeOf(lock.holder, nodes)] : [];
  const standbys = (lock?.waiters ?? []).map((waiter) => placeOf(waiter, nodes));
  const findings = [note(`lag ${lag.toLocaleString('en')}`)];
  if (state !== 'ok') findings.push(findingOf(state, POSITIONS));
  if (locks === null) findings.push({ code: 'consumer-unknown' });
  if (on.length === 0) findings.push(stoppedConsumer(lag));
  return { ...BLANK, kind: 'consumer', name: `${name} of ${log}`, ...judge(findings), on, standbys };
}

function queueRow({ nodes }: Facts, queue: QueueFacts): ServiceRow {
  const { log, name, state, waiting, running, parked, workers, problem, suspects, throttled } = queue;
  const placeOfWorker = (worker: string): string =>
    nodeOf({ client: worker.slice(worker.lastIndexOf('@') + 1) }, nodes)?.id ?? (worker || 'unknown');
  const jobs = workers.flatMap((worker) =>
    worker.jobs.map(
      ({ offset, attempt }) =>
        `job ${offset} on ${placeOfWorker(worker.name)}${attempt > 1 ? ` (attempt ${attempt})` : ''}`,
    ),
  );
  const counts = Object.entries({ waiting, running, parked });
  const findings: Finding[] = [
    counts.map(([word, count]) => `${count.toLocaleString('en')} ${word}`).join(', '),
    `${workers.length} ${workers.length === 1 ? 'worker' : 'workers'}`,
    ...(jobs.length === 0 ? [] : [listed(jobs)]),
    ...(throttled ? ['starts one job per second because its jobs fail'] : []),
    ...(suspects ? [`${suspects} must run alone after a crash`] : []),
  ].map(note);
  if (state !== 'ok') findings.push(findingOf(state, POSITIONS));
  if (waiting > 0 && workers.length === 0)
    findings.push({ code: 'no-workers', remedy: remedyForMissingWorkers(name) });
  if (problem)
    findings.push({ ...findingOf(problem, QUEUE_PROBLEMS), remedy: remedyForHeldQueue(name, problem) });
  if (parked > 0) findings.push({ code: 'parked-jobs', remedy: remedyForParkedJobs(log, name) });
  if (waiting + running === 0) findings.push({ code: 'idle' });
  const on = [...new Set(workers.map((worker) => placeOfWorker(worker.name)))].sort();
  return { ...BLANK, kind: 'queue', name: `${name} of ${log}`, ...judge(findings), on };
}

export function recipeRows(facts: Facts): ServiceRow[] {
  const { instances = [], jobs = [], consumers = [], queues = [] } = facts.recipes ?? {};
  const locks = new Map(facts.locks?.map((lock) => [lock.name, lock]));
  return [
    ...[...Map.groupBy(instances, ({ name }) => name)].map(([name, own]) => instancesRow(name, own)),
    ...jobs.map((job) => jobRow(facts, job)),
    ...consumers.map((consumer) => consumerRow(facts, consumer, locks.get(consumer.lock))),
    ...withFailedWorkers(
      queues.map((queue) => queueRow(facts, queue)),
      facts.isRollout ? [] : facts.nodes,
    ),
  ];
}
