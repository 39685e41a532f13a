/** What happens to a group, whose root is the episode's service, and what each episode promises. */

import {
  BACKOFF_MS_MAX,
  FAILURES_TTL_MS,
  GROUP_MOVE_AFTER_MS,
  HANDOVER_RETRY_MS,
  MEMBER_TTL_MS,
  NO_MAJORITY_MS,
  READY_POLL_MS,
} from '../../service-manager/life-cycle/timeouts.ts';
import { HOLDER_WAIT_MS, type ServiceNode, TTL_MS, UNIT_STOP_MS } from './node.ts';
import type { Episode, ServiceStage } from './stage.ts';

/** Each member may need its lease, its takeover and its start. */
const FOLLOW_MS_MAX = 3 * (TTL_MS + UNIT_STOP_MS);
/** From the moment at which its primary is up and its own lock is free. */
const DEPENDENT_START_MS_MAX = 3_000;
/** Every member has seen another's change by then. */
const NOTICE_MS = READY_POLL_MS + MEMBER_TTL_MS;
/** An earlier episode may have moved the group, or failed to. */
const GROUP_MOVE_MS_MAX = HANDOVER_RETRY_MS + 3 * BACKOFF_MS_MAX + GROUP_MOVE_AFTER_MS + FOLLOW_MS_MAX;

const needs = { isGroup: true } as const;
const unpreferred = { isGroup: true, preferred: null } as const;

const countStarts = (nodes: readonly ServiceNode[]): number =>
  nodes.reduce((sum, { starts }) => sum + starts, 0);
const pickDependent = (stage: ServiceStage): ServiceStage => stage.prng.pick(stage.members.slice(1));

const runsOn = (stage: ServiceStage, node: ServiceNode): boolean =>
  stage.members.every((member) => member.holder?.name === node.name);

function requireGroupOn(
  stage: ServiceStage,
  nodes: readonly ServiceNode[],
  withinMs = FOLLOW_MS_MAX,
): Promise<void> {
  const what = `the group runs on ${nodes.map(({ name }) => name).join(' or ')}`;
  return stage.require(
    what,
    withinMs,
    stage.until(() => nodes.some((node) => runsOn(stage, node))),
  );
}

/** Fails the run if a member's program is told to stop before its dependents have stopped and saved. */
async function inOrder<T>(stage: ServiceStage, work: Promise<T>): Promise<T> {
  const nodes = stage.members.flatMap((member) => member.nodes);
  for (const node of nodes)
    node.onStopSignal = () => {
      const busy = nodes.find(
        (each) => each.primary === node && ['holding', 'stopping', 'saving'].includes(each.state),
      );
      if (busy !== undefined)
        stage.runner.fail(`a primary stops on ${node.name} while its dependent is ${busy.state}`);
    };
  const result = await work;
  for (const node of nodes) node.onStopSignal = () => {};
  return result;
}

const CAUSES: readonly ((node: ServiceNode) => unknown)[] = [
  (node) => node.stopUnit(),
  (node) => (node.failsCheck = true),
  (node) => {
    node.isProgramMissing = true;
    node.signal('SIGTERM');
  },
];

export const GROUP_EPISODES = {
  'group-move': {
    mayLose: false,
    needs: unpreferred,
    async play(stage, holder) {
      const [target, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      const starts = countStarts(other.units);
      await inOrder(stage, stage.prng.pick(stage.members).move(target));
      if (!runsOn(stage, target) || countStarts(other.units) > starts)
        throw new Error(`a move has not taken the whole group straight to ${target.name}`);
      const unprepared = stage.members.find(
        ({ setup, holder }) => setup.isLarge && !holder?.disk.wasPrepared,
      );
      if (unprepared !== undefined)
        throw new Error(`${unprepared.lockName} has not downloaded its folder ahead`);
    },
  },
  'group-move-refused': {
    mayLose: false,
    needs: unpreferred,
    async play(stage, holder) {
      const { prng } = stage;
      const others = stage.othersOf(holder);
      const [target] = others as [ServiceNode];
      const [member, dependent] = [prng.pick(stage.members), pickDependent(stage)];
      const cause = prng.pick(['stopped', 'unready', 'final-save', 'final-save'] as const);
      if (cause === 'stopped') await dependent.command().stop(0);
      if (cause === 'unready')
        await dependent
          .on(target)
          .stopUnit()
          .then(() => stage.pause(NOTICE_MS));
      // Only the final save fails, so the command cannot know.
      stage.onState = (_node, { name }) => {
        if (cause === 'final-save' && name === 'stopping') member.on(holder).disk.failsSaves = true;
      };
      const starts = countStarts(others.flatMap(({ units }) => units));
      const outcome = await stage.move(target).then(() => null, String);
      stage.onState = () => {};
      if (outcome === null) throw new Error(`the group has moved despite the cause "${cause}"`);
      if (cause !== 'stopped') await requireGroupOn(stage, [holder]);
      if (countStarts(others.flatMap(({ units }) => units)) > starts)
        throw new Error('a member has started elsewhere after a refused move');
    },
  },
  'group-maintenance': {
    mayLose: false,
    needs,
    async play(stage, holder) {
      const { prng } = stage;
      if (prng.chance(0.5)) return inOrder(stage, prng.pick(stage.members).restore());
      await inOrder(stage, stage.command().stop(0));
      for (const dependent of stage.members.slice(1)) {
        if (dependent.on(holder).disk.content !== (await dependent.readSave()))
          throw new Error('a stop has ended before a dependent had saved');
        await dependent.requireStatus(
          'the dependent waits',
          ({ state, level, details }) =>
            state === 'waiting' && level !== 'failure' && details.join().includes('waits for'),
        );
      }
      await stage.pause(2 * TTL_MS);
      await stage.command().start();
      await requireGroupOn(stage, [holder]);
    },
  },
  'group-slow-primary': {
    mayLose: false,
    needs: { ...unpreferred, hasProbe: true },
    async play(stage, holder) {
      const dependent = stage.members[1] as ServiceStage;
      for (const node of stage.nodes) node.startMs = stage.prng.between(1_000, 5_000);
      await holder.stopUnit();
      await stage.until(() => dependent.on(holder).state === 'standby');
      const starts = countStarts(dependent.nodes);
      await stage.require(
        'the primary serves',
        FOLLOW_MS_MAX,
        stage.until(() => stage.holder?.serves === true),
      );
      if (countStarts(dependent.nodes) > starts)
        throw new Error('a dependent has started before its primary’s probe passed');
      await stage.require(
        'the dependent follows',
        DEPENDENT_START_MS_MAX,
        stage.until(() => dependent.holder !== undefined),
      );
    },
  },
  'group-dead-board': {
    mayLose: false,
    needs: unpreferred,
    async play(stage, holder) {
      const [unready, ready] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      await stage.prng.pick(CAUSES)(pickDependent(stage).on(unready));
      await stage.pause(NOTICE_MS);
      const { starts } = unready;
      holder.cutPower();
      // After an earlier failure or hand-over, the root starts where it is granted the lock, and moves later.
      const isFresh = !stage.hasHadMixedFaults;
      await requireGroupOn(stage, [ready], isFresh ? FOLLOW_MS_MAX : GROUP_MOVE_MS_MAX);
      if (isFresh && unready.starts > starts)
        throw new Error('the root has started on a node that lacks a dependent');
    },
  },
  'group-dead-primary': {
    mayLose: true,
    needs,
    async play(stage, holder) {
      const dependent = (stage.members[1] as ServiceStage).on(holder);
      const frozen = stage.prng.chance(0.5) ? holder.freeze(3 * TTL_MS, [holder]) : holder.crashUnit();
      await stage.require(
        'the dependent stops',
        TTL_MS + 500,
        stage.until(() => dependent.state !== 'holding'),
      );
      await frozen;
    },
  },
  'stranded-dependent': {
    mayLose: false,
    needs,
    async play(stage, holder) {
      const dependent = pickDependent(stage);
      const node = dependent.on(holder);
      const others = stage.othersOf(holder);
      const starts = countStarts(stage.nodes);
      const failAtStart = (): void => {
        node.failsAtStart = true;
        node.signal('SIGTERM');
      };
      const failDisk = (): void => {
        dependent.history.excuse(node.disk.content, null, node.disk.attemptedAtMs);
        node.disk.fault = 'read-only';
      };
      await stage.prng.pick([...CAUSES, failAtStart, failDisk])(node);
      await requireGroupOn(stage, others, GROUP_MOVE_MS_MAX);
      // The preferred node must not get the group back when the cluster has forgotten the failed starts.
      const mayReturn = node.failsAtStart && stage.setup.preferred !== null;
      await stage.pause(2 * GROUP_MOVE_AFTER_MS + (mayReturn ? FAILURES_TTL_MS : 0));
      if (countStarts(stage.nodes) !== starts + 1) throw new Error('the group has not moved exactly once');
    },
  },
  'broken-dependent': {
    mayLose: false,
    needs,
    async play(stage, holder) {
      const dependent = pickDependent(stage);
      const starts = countStarts(stage.nodes);
      const key = stage.prng.pick(['failsAtStart', 'failsCheck'] as const);
      for (const node of dependent.nodes) node[key] = true;
      dependent.on(holder).signal('SIGTERM');
      await stage.pause(key === 'failsCheck' ? 2 * GROUP_MOVE_AFTER_MS : GROUP_MOVE_MS_MAX);
      await stage.require(
        'the root runs',
        FOLLOW_MS_MAX,
        stage.until(() => stage.holder !== undefined),
      );
      // Each other node gets one attempt, and then the root may return to its preferred node.
      const movesMax =
        key === 'failsCheck' ? 0 : stage.nodes.length - (stage.setup.preferred === null ? 1 : 0);
      if (countStarts(stage.nodes) > starts + movesMax)
        throw new Error('a broken dependent keeps moving its group');
    },
  },
  'group-power-off': {
    mayLose: false,
    needs,
    async play(stage) {
      if (stage.prng.chance(0.5)) for (const node of stage.nodes) node.cutPower();
      else await Promise.all(stage.nodes.map((node) => node.powerOff()));
      for (const node of stage.inAnyOrder()) {
        await stage.pause(stage.prng.between(0, HOLDER_WAIT_MS - 3_000));
        node.boot();
      }
    },
  },
  'group-rolling-reboot': {
    mayLose: false,
    needs: unpreferred,
    async play(stage, holder) {
      const starts = stage.members.map(({ nodes }) => countStarts(nodes));
      for (const node of [...stage.othersOf(holder), holder]) {
        if (node === holder) await stage.prepareNext();
        await node.powerOff();
        await stage.pause(TTL_MS);
        await stage.settle();
      }
      if (stage.members.some(({ nodes }, at) => countStarts(nodes) !== (starts[at] as number) + 1))
        throw new Error('a rolling reboot has not moved each member exactly once');
    },
  },
  'group-rescue': {
    mayLose: true,
    needs,
    async play(stage) {
      const [last, ...others] = stage.inAnyOrder() as [ServiceNode, ...ServiceNode[]];
      const saves = await Promise.all(stage.members.map((member) => member.readHead()));
      for (const node of others) node.cutPower();
      await stage.pause(NO_MAJORITY_MS);
      // A dependent that is rescued first waits for its primary.
      const order = [...last.units.entries()];
      for (const [at, unit] of stage.prng.chance(0.5) ? order : order.reverse())
        await unit.rescue(saves[at]!);
      const isRescued = (): boolean =>
        last.units.every(({ state, serves }) => state === 'rescuing' && serves);
      await stage.require('the group is rescued', 12 * NO_MAJORITY_MS, stage.until(isRescued));
      for (const unit of last.units) unit.write();
      const rescued = last.units.map(({ disk }) => disk.content as number);
      for (const node of others) node.boot();
      await stage.require(
        'the rescues end',
        90_000,
        stage.until(() => !last.units.some(({ isRescuing }) => isRescuing)),
      );
      for (const [at, member] of stage.members.entries())
        if (!member.history.includes(await member.readSave(), rescued[at] as number))
          throw new Error(`the rescued files of ${member.lockName} have not become the save`);
    },
  },
} as const satisfies Record<string, Episode>;
