/** What happens to a service whose nodes are all in their places, and what each episode promises. */

import { BACKOFF_MS_MAX, READY_POLL_MS } from '../../service-manager/life-cycle/timeouts.ts';
import { GROUP_EPISODES } from './group-episodes.ts';
import { HEALTH_EPISODES } from './health-episodes.ts';
import { mixFaults } from './mixed-faults.ts';
import { FAILURE_EXIT, KINDS } from './model-program.ts';
import { HOLDER_WAIT_MS, type ServiceNode, TTL_MS, UNIT_STOP_MS } from './node.ts';
import { OWNER_EPISODES } from './owner-episodes.ts';
import { PREPARED_EPISODES } from './prepared-episodes.ts';
import type { Episode, ServiceStage } from './stage.ts';

/** A leader election, a standby's retry and its restore. */
const TAKEOVER_MS_MAX = 5_000;

function requireSuccessor(
  stage: ServiceStage,
  holder: ServiceNode,
  cause: string,
  afterMs: number,
): Promise<void> {
  const hasMoved = (): boolean => (stage.holder ?? holder) !== holder;
  return stage.require(
    `a standby replaces a holder that ${cause}`,
    afterMs + TAKEOVER_MS_MAX,
    stage.until(hasMoved),
  );
}

/** The holder is back within the wait, which begins when two servers are. */
async function bootInAnyOrder(stage: ServiceStage): Promise<void> {
  for (const node of stage.inAnyOrder()) {
    await stage.pause(stage.prng.between(0, HOLDER_WAIT_MS - 3_000));
    node.boot();
  }
}

/** A switch is off, and the holder's link returns last. */
async function outage(stage: ServiceStage, holder: ServiceNode): Promise<void> {
  const [healOthers, healHolder] = [stage.cutOff(stage.othersOf(holder)), stage.cutOff([holder])];
  await stage.pause(stage.prng.between(TTL_MS, 2 * TTL_MS));
  healOthers();
  await stage.pause(stage.prng.between(0, HOLDER_WAIT_MS - 4_000));
  healHolder();
}

export const EPISODES = {
  'planned-move': {
    mayLose: false,
    async play(stage, holder) {
      const { kills } = holder;
      await holder.stopUnit();
      if (holder.kills > kills && KINDS[stage.setup.kind].stopMs !== null)
        throw new Error('a planned move has killed a service that would have stopped in time');
      await requireSuccessor(stage, holder, 'was stopped', TTL_MS);
    },
  },
  'requested-move': {
    mayLose: false,
    async play(stage, holder) {
      const [target, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      const { starts } = other;
      holder.disk.failsSaves = stage.prng.chance(0.3);
      const expected = holder.disk.failsSaves || stage.setup.preferred !== null ? holder : target;
      const outcome = await stage.move(target).then(() => null, String);
      // The holder may have been stopped for its failed save.
      await stage.until(() => stage.holder !== undefined);
      if (stage.holder !== expected || (outcome === null) !== (expected === target) || other.starts > starts)
        throw new Error(`a move to ${target.name} has ended on ${stage.holder?.name}, with ${outcome}`);
    },
  },
  outage: { mayLose: false, play: outage },
  'unhealthy-return': {
    mayLose: false,
    async play(stage, holder) {
      holder.failsCheck = true;
      await outage(stage, holder);
      await requireSuccessor(stage, holder, 'returns unhealthy', 2 * TTL_MS);
    },
  },
  'power-off': {
    mayLose: false,
    async play(stage) {
      const stops: Promise<void>[] = [];
      for (const node of stage.inAnyOrder()) {
        stops.push(node.powerOff());
        if (stage.prng.chance(0.7)) await stops.at(-1);
        await stage.pause(stage.prng.pick([0, 100, 2_000]));
      }
      await Promise.all(stops);
      await bootInAnyOrder(stage);
    },
  },
  'power-cut': {
    mayLose: false,
    async play(stage) {
      for (const node of stage.nodes) node.cutPower();
      await bootInAnyOrder(stage);
    },
  },
  'failed-final-save': {
    mayLose: false,
    async play(stage, holder) {
      holder.disk.failsSaves = true;
      const stopped = holder.stopUnit();
      await stage.until(() => ['unsaved', 'off'].includes(holder.state));
      if (stage.prng.chance(0.5)) holder.signal('SIGTERM');
      await stopped;
      await stage.requireStatus('the standbys wait', ({ state }) => state === 'waiting');
    },
  },
  'dead-board': {
    mayLose: false,
    async play(stage, holder) {
      holder.cutPower();
      await requireSuccessor(stage, holder, 'has died', 2 * TTL_MS - 2_000);
    },
  },
  'no-return': {
    mayLose: true,
    async play(stage, holder) {
      const heal = stage.cutOff([holder]);
      await outage(stage, holder);
      await requireSuccessor(stage, holder, 'stays away', TTL_MS + HOLDER_WAIT_MS + 2_000);
      heal();
    },
  },
  'unfit-holder': {
    mayLose: true,
    async play(stage, holder) {
      holder.disk.failsSaves = true;
      holder.isDisabled = stage.prng.chance(0.5);
      holder.failsCheck = !holder.isDisabled;
      if (holder.isDisabled) await holder.stopUnit();
      const afterMs = holder.isDisabled ? TTL_MS : UNIT_STOP_MS;
      await requireSuccessor(stage, holder, 'is unhealthy or disabled', afterMs);
    },
  },
  'unready-standby': {
    mayLose: false,
    async play(stage, holder) {
      const [unready] = stage.othersOf(holder) as [ServiceNode];
      unready.isProgramMissing = holder.isProgramMissing = true;
      await stage.requireStatus(
        `${unready.name} is not ready`,
        ({ problems, standbys }) =>
          problems.includes(`${unready.name} is not ready: the program is missing`) &&
          !standbys.includes(unready.name),
        2 * READY_POLL_MS,
      );
      if (stage.holder !== holder) throw new Error('its readiness has stopped a holder');
      await holder.stopUnit();
      await requireSuccessor(stage, holder, 'has an unready standby', 0);
    },
  },
  'missing-folder': {
    mayLose: false,
    async play(stage, holder) {
      const [bare, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      for (const node of [bare, other]) await node.stopUnit();
      bare.lacksFolder = true;
      // A node that is cut off learns of the save only once it has the lock.
      const heal = stage.cutOff(stage.prng.chance(0.5) ? [bare] : []);
      bare.boot();
      await holder.stopUnit();
      await stage.pause(stage.prng.between(0, 2 * TTL_MS));
      heal();
      await stage.requireStatus(
        `${bare.name} lacks the folder`,
        ({ problems }) =>
          problems.some((text) => text.startsWith(`${bare.name} is not ready: it runs without --folder`)),
        2 * READY_POLL_MS + TTL_MS,
      );
      other.boot();
      await requireSuccessor(stage, holder, 'has a standby without the folder', TTL_MS);
      await bare.stopUnit();
      bare.lacksFolder = false;
    },
  },
  'failing-service': {
    mayLose: false,
    async play(stage, holder) {
      for (const node of stage.nodes) node.failsAtStart = true;
      holder.signal('SIGTERM');
      await stage.requireStatus(
        'the service fails',
        ({ state, problems }) => state === 'failing' && problems.join().includes(`exit code ${FAILURE_EXIT}`),
        UNIT_STOP_MS + BACKOFF_MS_MAX,
      );
      if (stage.prng.chance(0.5)) await stage.restore();
    },
  },
  restore: { mayLose: false, play: (stage) => stage.restore() },
  'mixed-faults': { mayLose: true, play: mixFaults },
  ...HEALTH_EPISODES,
  ...OWNER_EPISODES,
  ...PREPARED_EPISODES,
  ...GROUP_EPISODES,
} as const satisfies Record<string, Episode>;
