/** Planned moves of a large folder, which the standby downloads while the service still runs. */

import {
  DOWNLOAD_KEPT_MS,
  MOVE_POLL_MS,
  PREPARATION_MS_MAX,
} from '../../service-manager/life-cycle/timeouts.ts';
import { type ServiceNode, TTL_MS, UNIT_STOP_MS } from './node.ts';
import type { Episode, ServiceStage } from './stage.ts';

const NEEDS = { preferred: null, isLarge: true } as const;
/** A standby notices a request, or its end, within this time. */
const NOTICE_MS_MAX = MOVE_POLL_MS + 2_000;
const MOVE_MS_MAX = NOTICE_MS_MAX + UNIT_STOP_MS + 2 * TTL_MS;

/** Earlier faults may have left a download, or a dead process in the queue, which nothing can prepare. */
async function clearLeftovers(stage: ServiceStage): Promise<void> {
  while ((await stage.countWaiters()) > 2) await stage.pause(1_000);
  const prepared = stage.nodes.filter(({ disk }) => disk.prefetched !== null);
  for (const node of prepared) await node.stopUnit();
  if (prepared.length > 0) await stage.settle();
}

/** Lets `cause` move the service, which must keep running until its next node has the folder. */
async function requirePrepared(
  stage: ServiceStage,
  holder: ServiceNode,
  cause: () => unknown,
): Promise<void> {
  await clearLeftovers(stage);
  const downloadMs = stage.prng.pick([100, 3_000, 12_000]);
  for (const { disk } of stage.nodes) [disk.prefetchMs, disk.wasPrepared] = [downloadMs, false];
  const watch = async (): Promise<void> => {
    await stage.until(() => holder.state !== 'holding', 10);
    if (!stage.nodes.some(({ disk }) => disk.prefetched === 'whole'))
      throw new Error('the service has stopped before a standby had its folder');
    await stage.until(() => stage.holder?.disk.wasPrepared === true);
  };
  await stage.require(
    'a prepared node takes over',
    downloadMs + MOVE_MS_MAX,
    Promise.all([watch(), cause()]),
  );
}

/** Begins a move whose download outlasts the time limit. `outcome` resolves to its error, if it has one. */
async function beginSlowMove(stage: ServiceStage, holder: ServiceNode) {
  await clearLeftovers(stage);
  const [target, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
  const { client, life } = stage.connect();
  target.disk.prefetchMs = 2 * PREPARATION_MS_MAX;
  const outcome = stage.move(target, client).then(() => null, String);
  void outcome.then((error) => error && stage.runner.log?.(error));
  await stage.requireStatus('a move is being prepared', ({ details }) =>
    details.includes(`preparing a move to ${target.name}`),
  );
  if (other.disk.prefetched !== null) throw new Error('a standby that was not chosen downloads the folder');
  return { target, client, life, outcome };
}

async function requireArrival(
  stage: ServiceStage,
  target: ServiceNode,
  outcome: Promise<string | null>,
): Promise<void> {
  target.disk.prefetchMs = 0;
  const error = await stage.require('the move ends', 2 * MOVE_MS_MAX, outcome);
  if (error !== null || stage.holder !== target)
    throw new Error(`a move to ${target.name} has ended on ${stage.holder?.name}, with ${error}`);
}

export const PREPARED_EPISODES = {
  'prepared-move': {
    mayLose: false,
    needs: NEEDS,
    play: (stage, holder) =>
      requirePrepared(stage, holder, () => stage.move(stage.prng.pick(stage.othersOf(holder)))),
  },
  'prepared-restart': {
    mayLose: false,
    needs: NEEDS,
    play: (stage, holder) =>
      requirePrepared(stage, holder, async () => {
        await stage.prepareNext();
        await stage.pause(NOTICE_MS_MAX);
        await holder.stopUnit();
      }),
  },
  'prepared-return': {
    mayLose: false,
    needs: { ...NEEDS, preferred: 'n1' },
    async play(stage, preferred) {
      await clearLeftovers(stage);
      await preferred.stopUnit();
      await stage.until(() => stage.holder?.serves === true);
      await requirePrepared(stage, stage.holder as ServiceNode, () => preferred.boot());
    },
  },
  'disturbed-preparation': {
    mayLose: false,
    needs: NEEDS,
    async play(stage, holder) {
      const { target, outcome } = await beginSlowMove(stage, holder);
      const kind = stage.prng.pick(['signal', 'failed-check', 'restore', 'full-disk', 'time-limit'] as const);
      stage.recordFault(`${kind}-in-preparation`, holder.name);
      holder.failsCheck = kind === 'failed-check';
      target.disk.failsPrefetch = kind === 'full-disk';
      const cause = kind === 'signal' ? holder.stopUnit() : kind === 'restore' && stage.restore();
      const withinMs =
        kind === 'signal' ? 100 : 2 * NOTICE_MS_MAX + (kind === 'time-limit' ? PREPARATION_MS_MAX : 0);
      await stage.require(
        'the holder stops',
        withinMs,
        stage.until(() => holder.state !== 'holding'),
      );
      await Promise.all([requireArrival(stage, target, outcome), cause]);
    },
  },
  'dead-target': {
    mayLose: false,
    needs: NEEDS,
    async play(stage, holder) {
      const { target, outcome } = await beginSlowMove(stage, holder);
      await stage.pause(1_000);
      const { starts } = holder;
      target.cutPower();
      const error = await stage.require('the move ends', MOVE_MS_MAX, outcome);
      if (error === null || stage.holder !== holder || holder.starts > starts)
        throw new Error(`a move to a node that died in its preparation has stopped the service: ${error}`);
    },
  },
  'abandoned-preparation': {
    mayLose: false,
    needs: NEEDS,
    async play(stage, holder) {
      const { starts } = holder;
      const kind = stage.prng.pick(['interrupt', 'kill', 'standby-stop', 'no-restart'] as const);
      stage.recordFault(`${kind}-in-preparation`, holder.name);
      if (kind === 'no-restart') await stage.prepareNext();
      else {
        const { target, client, life, outcome } = await beginSlowMove(stage, holder);
        if (kind === 'interrupt') await client.close();
        if (kind === 'standby-stop')
          await stage.require(
            'the standby and the move end',
            1_000,
            Promise.all([target.stopUnit(), outcome]),
          );
        life.dead = true;
      }
      const isClean = (): boolean => stage.nodes.every(({ disk }) => disk.prefetched === null);
      await stage.require(
        'the download is deleted',
        kind === 'no-restart' ? DOWNLOAD_KEPT_MS : MOVE_MS_MAX,
        stage.until(isClean),
      );
      if (stage.holder !== holder || holder.starts > starts)
        throw new Error('an abandoned preparation has stopped the service');
    },
  },
} as const satisfies Record<string, Episode>;
