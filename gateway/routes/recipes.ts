/** Routes that list what the recipes run, for the console and for the agent's metrics. */

import type { Client } from 'bramble';
import * as z from 'zod';
import { isLocalAddress } from '../../http/local-addresses.ts';
import { paced } from '../../http/paced.ts';
import { BY_HAND } from '../../service-manager/records/by-hand.ts';
import { DISK_FAULTS } from '../../service-manager/records/disk-faults.ts';
import { CONDITIONS } from '../../service-manager/records/life-cycles.ts';
import { locksOf } from '../../service-manager/status/facts.ts';
import { lockFacts, readRecipes } from '../../service-manager/status/read.ts';
import { publicFacts } from '../../service-manager/status/verdicts.ts';
import { isInScope } from '../access/access.ts';
import type { Reply } from '../http/messages.ts';
import { problem } from '../http/problem.ts';
import { Signed as int64 } from '../http/schemas.ts';
import type { Call } from '../routing/call.ts';
import { json, type Route } from '../routing/route.ts';
import { Queue } from './queues.ts';

/** Bounds the series that an agent exports for each kind of recipe. */
const SERIES_MAX = 100;
/** Requests without an API token share one read for at least this long, so that they cannot load the servers. */
const METRICS_VALID_MS = 4_000;

const text = z.string();
const time = int64.describe('Milliseconds since 1970.');
const lag = { log: text, name: text, lag: int64 };
const success = { name: text, lastSuccessAt: time.nullable(), overdue: z.boolean() };
const folder = { name: text, savedMsAgo: z.number().nullable() };
const Run = z
  .object({
    node: text,
    attempt: int64,
    startedAt: time,
    status: text.describe('`running`, `succeeded`, `failed` or `lost`.'),
    exitCode: int64.nullable(),
  })
  .meta({ id: 'JobRun' });

const Recipes = z
  .object({
    elections: z.array(
      z.object({ name: text, value: text.nullable(), token: int64 }).meta({ id: 'Election' }),
    ),
    consumers: z.array(z.object({ ...lag, offset: int64, state: text }).meta({ id: 'Consumer' })),
    jobs: z.array(
      z
        .object({ ...success, everyMs: int64, everyMonths: int64.optional(), lastRun: Run })
        .meta({ id: 'Job' }),
    ),
  })
  .meta({ id: 'Recipes' });

const candidate = {
  node: text,
  token: z.number(),
  state: text,
  reason: text.nullable(),
  awaitedNode: text.optional(),
  warning: text.nullable(),
  alias: text.optional(),
  condition: z.enum(CONDITIONS).optional(),
  diskFault: z.enum(DISK_FAULTS).optional(),
  cannotProbe: z.boolean().optional(),
  isEdited: z.boolean().optional(),
  byHand: z.enum(BY_HAND).optional(),
};
const crash = { node: text, cause: text };
const LifeCycle = z
  .object({
    name: text,
    candidates: z.array(z.object(candidate).meta({ id: 'CandidateState' })),
    failures: z.array(
      z.object({ node: text, count: z.number(), exitCode: z.number() }).meta({ id: 'FailedStarts' }),
    ),
    newerFiles: z.array(
      z
        .object({ node: text, path: text, key: text.nullable(), isTooLarge: z.boolean().optional() })
        .meta({ id: 'NewerFiles' }),
    ),
    stop: z.object({ node: text, stoppedMsAgo: z.number() }).meta({ id: 'ServiceStop' }).optional(),
    group: z
      .object({
        with: text.optional(),
        alias: text.optional(),
        nodes: z.array(z.object({ node: text, isReady: z.boolean() }).meta({ id: 'GroupMember' })),
      })
      .meta({ id: 'ServiceGroup' })
      .optional(),
    isUnannounced: z.boolean().optional(),
    crashes: z.array(z.object(crash).meta({ id: 'ServiceCrash' })).optional(),
    setbacks: z
      .array(
        z
          .object({
            ...crash,
            isLatest: z.boolean(),
            isHeldBack: z.boolean(),
            cannotStart: z.boolean().optional(),
          })
          .meta({ id: 'ServiceSetback' }),
      )
      .optional(),
  })
  .meta({ id: 'LifeCycle' });

const SetUp = z.object({ name: text, node: text, unit: text, parts: z.array(text) }).meta({ id: 'SetUp' });

const ServiceVerdicts = z
  .object({
    verdicts: z.array(z.object({ kind: text, name: text, level: text, state: text }).meta({ id: 'Verdict' })),
    elections: z.array(z.object({ name: text, hasConflict: z.boolean() }).meta({ id: 'ElectionName' })),
    unsavedFolders: z.array(text),
    lifeCycles: z.array(LifeCycle),
    setUps: z.array(SetUp),
  })
  .meta({ id: 'ServiceVerdicts' });

const RecipeMetrics = z
  .object({
    consumers: z.array(z.object(lag).meta({ id: 'ConsumerLag' })),
    jobs: z.array(z.object(success).meta({ id: 'JobSuccess' })),
    folders: z.array(z.object({ ...folder, isUnsaved: z.boolean() }).meta({ id: 'FolderSave' })),
    queues: z.array(
      z
        .object({ log: text, name: text, waiting: int64, running: int64, parked: int64, workers: int64 })
        .meta({ id: 'QueueCounts' }),
    ),
    services: ServiceVerdicts,
    omitted: z.object({ consumers: int64, jobs: int64, queues: int64 }).meta({ id: 'OmittedRecipes' }),
  })
  .meta({ id: 'RecipeMetrics' });

const party = { client: text.optional(), address: text.optional() };
const Services = z
  .object({
    elections: z.array(z.object({ name: text, value: text.nullable() }).meta({ id: 'ElectionValue' })),
    instances: z.array(z.object({ name: text, address: text }).meta({ id: 'ServiceInstance' })),
    jobs: z.array(
      z
        .object({
          name: text,
          node: text,
          status: text,
          exitCode: z.number().nullable(),
          startedMsAgo: z.number(),
          succeededMsAgo: z.number().nullable(),
          nextPeriodInMs: z.number().nullable(),
          overdue: z.boolean(),
          dueMsAgo: z.number(),
        })
        .meta({ id: 'JobSchedule' }),
    ),
    consumers: z.array(z.object({ ...lag, lock: text, state: text }).meta({ id: 'ConsumerLock' })),
    folders: z.array(
      z
        .object({
          ...folder,
          problem: text.nullable(),
          isLost: z.boolean().optional(),
          isUnused: z.literal(true).optional(),
        })
        .meta({ id: 'Folder' }),
    ),
    lifeCycles: z.array(LifeCycle),
    setUps: z.array(SetUp),
    queues: z.array(Queue),
    locks: z.array(
      z
        .object({
          name: text,
          holder: z
            .object({ ...party, token: int64 })
            .meta({ id: 'RecipeHolder' })
            .nullable(),
          waiters: z.array(z.object(party).meta({ id: 'RecipeWaiter' })),
        })
        .meta({ id: 'RecipeLock' }),
    ),
  })
  .meta({ id: 'Services' });

async function listServices({ client, principal }: Call): Promise<Reply> {
  const all = await readRecipes(client, { detectStalls: true });
  const isVisible = ({ name }: { readonly name: string }): boolean => isInScope(principal, name);
  const recipes = {
    elections: all.elections.filter(isVisible),
    instances: all.instances.filter(isVisible),
    jobs: all.jobs.filter(isVisible),
    folders: all.folders.filter(isVisible),
    lifeCycles: all.lifeCycles.filter(isVisible),
    setUps: all.setUps.filter(isVisible),
    consumers: all.consumers.filter(({ log }) => isInScope(principal, log)),
    queues: all.queues.filter(({ log }) => isInScope(principal, log)),
  };
  const names = new Set(locksOf(recipes));
  const locks = names.size === 0 ? [] : (await client.locks.list()).filter(({ lock }) => names.has(lock));
  return json(Services, Services.parse({ ...recipes, locks: locks.map(lockFacts) }));
}

async function list({ client, principal }: Call): Promise<Reply> {
  const [elections, consumers, jobs] = await Promise.all([
    client.elections.list(),
    client.consumers.list(),
    client.jobs.list(),
  ]);
  const visible = {
    elections: elections.filter(({ name }) => isInScope(principal, name)),
    consumers: consumers.filter(({ log }) => isInScope(principal, log)),
    jobs: jobs.filter(({ name }) => isInScope(principal, name)),
  };
  // Parsing drops the fields that the schema does not declare.
  return json(Recipes, Recipes.parse(visible));
}

async function readMetrics(client: Client): Promise<Reply> {
  const listing = client.jobs.list();
  const [jobs, recipes] = await Promise.all([listing, readRecipes(client, { listing, detectStalls: true })]);
  const { consumers, queues } = recipes;
  const locks = consumers.length === 0 ? [] : await client.locks.list();
  const folders = recipes.folders.map((each) => ({ ...each, isUnsaved: each.problem !== null }));
  const beyondLimit = ({ length }: readonly unknown[]): number => Math.max(0, length - SERIES_MAX);
  const metrics = {
    consumers: consumers.toSorted((a, b) => b.lag - a.lag).slice(0, SERIES_MAX),
    jobs: jobs.toSorted((a, b) => Number(b.overdue) - Number(a.overdue)).slice(0, SERIES_MAX),
    folders: folders.toSorted((a, b) => Number(b.isUnsaved) - Number(a.isUnsaved)).slice(0, SERIES_MAX),
    queues: queues
      .toSorted((a, b) => b.waiting + b.parked - a.waiting - a.parked)
      .slice(0, SERIES_MAX)
      .map((queue) => ({ ...queue, workers: queue.workers.length })),
    services: publicFacts(recipes, locks.map(lockFacts)),
    omitted: { consumers: beyondLimit(consumers), jobs: beyondLimit(jobs), queues: beyondLimit(queues) },
  };
  return json(RecipeMetrics, RecipeMetrics.parse(metrics));
}

/** Needs no API token, since it reveals only what the node's agent then publishes in /metrics. */
function sharedMetrics(): Route['run'] {
  let read: (() => Promise<Reply>) | null = null;
  return async ({ client, parts, request: { peer, headers } }) => {
    if (!isLocalAddress(peer) || headers['x-forwarded-for'] !== undefined || headers.forwarded !== undefined)
      throw problem('not-allowed', 'Only the gateway’s own machine may read these metrics; use /v1/recipes');
    read ??= paced(parts.clock, METRICS_VALID_MS, () => readMetrics(client));
    return read();
  };
}

export const recipeRoutes = (): readonly Route[] => [
  {
    id: 'listRecipes',
    method: 'GET',
    path: '/v1/recipes',
    summary: 'List elections, log consumers and periodic jobs',
    details: 'Lists only those in the API token’s scope. A consumer belongs to the scope of its log.',
    right: 'read',
    parameters: [],
    responses: { 200: { help: 'The three lists, sorted by name', schema: Recipes } },
    run: list,
  },
  {
    id: 'listServices',
    method: 'GET',
    path: '/v1/services',
    summary: 'List what the recipes keep running, and where',
    details:
      'Lists only those in the API token’s scope. Values and addresses are cut off after 200 characters, and queues after 64 waiters.',
    right: 'read',
    parameters: [],
    responses: {
      200: { help: 'The recipes, and the locks of their elections and consumers', schema: Services },
    },
    run: listServices,
  },
  {
    id: 'getRecipeMetrics',
    method: 'GET',
    path: '/v1/recipe-metrics',
    summary: 'Get consumer lag, overdue jobs and queue lengths, for the node’s agent',
    details: `Only for clients on the gateway’s machine. It has the ${SERIES_MAX} consumers that lag most, as many jobs, overdue ones first, and the ${SERIES_MAX} longest queues.`,
    right: null,
    parameters: [],
    responses: { 200: { help: 'Names and numbers, without values', schema: RecipeMetrics } },
    run: sharedMetrics(),
  },
];
