/** Reads the cluster's part of the facts in facts.ts. It writes nothing, and opens no session. */

import { ELECTIONS_PREFIX, INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import { periodEndsAt } from '../../core/client/recipes/periods.ts';
import type { Client, JobInfo, LockInfo } from '../../core/index.ts';
import type { JobFacts, LockFacts, Party, RecipeFacts } from './facts.ts';
import { readFolders } from './folder-facts.ts';
import { readLifeCycles } from './life-cycle-facts.ts';
import { readSetUps } from './set-up-facts.ts';

const WAITERS_MAX = 64;
/** A leader's value and an instance's address may have 64 kB. */
const TEXT_CHARACTERS_MAX = 200;

const shorten = (text: string): string =>
  text.length > TEXT_CHARACTERS_MAX ? `${text.slice(0, TEXT_CHARACTERS_MAX).toWellFormed()}…` : text;

const partyOf = ({ client, address }: Party): Party => ({ client, address });

export function lockFacts({ lock, grants, waiters }: LockInfo): LockFacts {
  const grant = grants.find(({ remainingMs }) => remainingMs > 0);
  return {
    name: lock,
    holder:
      grant === undefined
        ? null
        : {
            ...partyOf(grant),
            token: grant.token,
            ttlMs: grant.ttlMs,
            renewedMsAgo: grant.ttlMs - grant.remainingMs,
          },
    waiters: waiters.slice(0, WAITERS_MAX).map((waiter) => ({ ...partyOf(waiter), session: waiter.session })),
  };
}

function jobFacts(job: JobInfo, nowMs: number): JobFacts {
  const { name, overdue, lastSuccessAt, lastRun } = job;
  let nextPeriodInMs: number | null = null;
  try {
    const remainingMs = periodEndsAt(nowMs, job) - nowMs;
    if (Number.isFinite(remainingMs)) nextPeriodInMs = remainingMs;
  } catch {
    // Any client can write a job's record, so its schedule may be invalid.
  }
  return {
    name,
    node: shorten(lastRun.node),
    status: shorten(lastRun.status) as JobFacts['status'],
    exitCode: lastRun.exitCode,
    startedMsAgo: nowMs - lastRun.startedAt,
    succeededMsAgo: lastSuccessAt === null ? null : nowMs - lastSuccessAt,
    nextPeriodInMs,
    overdue,
    dueMsAgo: nowMs - job.overdueAt,
  };
}

/** `listing` has the jobs, if the caller needs them itself. */
export async function readRecipes(
  client: Client,
  { detectStalls = false, listing = client.jobs.list() } = {},
): Promise<Required<RecipeFacts>> {
  const [{ entries }, instances, jobs, consumers, queues, setUps] = await Promise.all([
    // Unlike `elections.list`, this includes the leaders without a value.
    client.kv.snapshot(ELECTIONS_PREFIX),
    client.services.list(),
    listing,
    client.consumers.list(),
    client.queues.list(undefined, { detectStalls }),
    readSetUps(client),
  ]);
  return {
    elections: entries.flatMap((entry) => {
      const stored = parseValue<{ value: unknown; conflict: unknown }>(entry, { token: 'number' });
      const value = typeof stored?.value === 'string' ? shorten(stored.value) : null;
      const conflict = typeof stored?.conflict === 'string' ? { conflict: shorten(stored.conflict) } : {};
      return stored === null ? [] : { name: entry.key.slice(ELECTIONS_PREFIX.length), value, ...conflict };
    }),
    instances: instances.map(({ name, address }) => ({ name, address: shorten(address) })),
    jobs: jobs.map((job) => jobFacts(job, Date.now())),
    consumers: consumers.map(({ log, name, lock, lag, state }) => ({ log, name, lock, lag, state })),
    folders: await readFolders(client, entries),
    lifeCycles: await readLifeCycles(client, entries),
    setUps: setUps.map(({ name, node, unit, parts }) => ({ name, node, unit, parts })),
    queues: queues.map((queue) => ({
      ...queue,
      workers: queue.workers.map((worker) => ({ ...worker, name: shorten(worker.name) })),
    })),
  };
}

/** The virtual addresses that have ever had a holder, which recorded its MAC address. */
export async function readFormerAddresses(client: Client): Promise<string[]> {
  const prefix = `${INTERNAL_PREFIX}vips/`;
  return (await client.kv.snapshot(prefix)).entries.map(({ key }) => key.slice(prefix.length));
}
