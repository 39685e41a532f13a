/** Episodes in which the owner takes over by hand, with `failover stop`, `start` and `rescue`. */

import { CLAIM_WAIT_MS, NO_MAJORITY_MS } from '../../service-manager/life-cycle/timeouts.ts';
import { HOLDER_WAIT_MS, type ServiceNode, TTL_MS } from './node.ts';
import type { Episode, ServiceStage } from './stage.ts';

/** A dead standby stays in the lock's queue until its session expires. */
const WAY_BACK_MS_MAX = 60_000;

const countStarts = (nodes: readonly ServiceNode[]): number =>
  nodes.reduce((sum, { starts }) => sum + starts, 0);

async function stopOn(stage: ServiceStage, holder: ServiceNode): Promise<void> {
  const { node, warning } = await stage.command().stop(0);
  if (
    node !== holder.name ||
    warning !== null ||
    holder.runsService ||
    holder.disk.content !== (await stage.readSave())
  )
    throw new Error(`a stop on ${holder.name} has named ${node}, or has not stopped and saved the service`);
}

const untilRescued = (stage: ServiceStage, node: ServiceNode): Promise<void> =>
  stage.require(
    `${node.name} rescues the service`,
    3 * NO_MAJORITY_MS,
    stage.until(() => node.state === 'rescuing' && node.serves),
  );

async function reboot(stage: ServiceStage, node: ServiceNode): Promise<void> {
  if (stage.prng.chance(0.5)) await node.powerOff();
  else node.cutPower();
  await stage.pause(stage.prng.between(0, TTL_MS + 2 * HOLDER_WAIT_MS));
  node.boot();
}

export const OWNER_EPISODES = {
  'stop-edit-start': {
    mayLose: false,
    async play(stage, holder) {
      const { prng, setup } = stage;
      const others = stage.othersOf(holder);
      const [starts, { removals }] = [countStarts(others), holder.kernel];
      await stopOn(stage, holder);
      holder.failsCheck = prng.chance(0.5);
      holder.edit(prng.pick(['in-place', 'old-marker', 'no-marker'] as const));
      if (prng.chance(0.5)) holder.startByHand();
      await stage.pause(TTL_MS);
      if (setup.hasAddress && (!holder.kernel.hasAddress || holder.kernel.removals > removals))
        throw new Error('a stop has removed the address');
      await Promise.all(stage.nodes.filter(() => prng.chance(0.5)).map((node) => reboot(stage, node)));
      await stage.require(
        'the stop outlasts the reboots',
        WAY_BACK_MS_MAX,
        stage.until(() => holder.state === 'stopped'),
      );
      // After its reboot, a node may report files that an earlier rescue has passed over. That state outranks the stop.
      const followsRescue = Object.keys(stage.runner.results.faults).some((kind) => kind.includes('rescue'));
      await stage.requireStatus('the service is stopped', ({ state, details, problems }) => {
        if (state !== 'newer files' || !followsRescue) return state === 'stopped';
        const blamesHolder = problems.some((text) => text.includes(` on ${holder.name}`));
        return !blamesHolder && details.some((text) => text.startsWith('stopped by its owner'));
      });
      holder.failsCheck = false;
      await stage.pause(TTL_MS);
      await stage.command().start();
      if (stage.holder !== holder || countStarts(others) > starts)
        throw new Error('a stopped service has started on another node');
    },
  },
  'stop-of-failing-service': {
    mayLose: false,
    async play(stage, holder) {
      for (const node of stage.nodes) node.failsAtStart = true;
      holder.signal('SIGTERM');
      await stage.pause(stage.prng.between(2 * TTL_MS, 4 * TTL_MS));
      const { node } = await stage.command().stop(0);
      stage.nodes.find(({ name }) => name === node)?.edit('in-place');
    },
  },
  'start-elsewhere': {
    mayLose: true,
    async play(stage, holder) {
      const [target] = stage.othersOf(holder) as [ServiceNode];
      await stopOn(stage, holder);
      holder.edit(stage.prng.pick(['in-place', 'old-marker', 'no-marker'] as const));
      holder.cutPower();
      await stage.pause(stage.prng.between(2_000, 3 * TTL_MS));
      await stage.command(target).start();
      if (stage.holder !== target) throw new Error(`the service has not resumed on ${target.name}`);
    },
  },
  // The folder is on the replaced SD card, is put back from an earlier backup, or survives on another disk.
  'replaced-installation': {
    mayLose: false,
    async play(stage, holder) {
      const { prng, history } = stage;
      const { disk } = holder;
      const [other] = stage.othersOf(holder) as [ServiceNode];
      const backup = { content: disk.content, marker: disk.marker };
      const initial = { content: history.write(null, 'the package', stage.now), marker: null };
      history.excuse(initial.content, null);
      const files = prng.pick([initial, backup, null]);
      const isStopped = prng.chance(0.8);
      holder.write();
      if (isStopped) {
        await stopOn(stage, holder);
        if (prng.chance(0.5)) holder.edit('in-place');
      }
      holder.cutPower();
      // What only the dead card had is beyond any promise.
      if (files !== null) history.excuse(disk.content, await stage.readSave());
      holder.reinstall(files);
      await stage.pause(prng.between(2_000, 3 * TTL_MS));
      if (!isStopped) return;
      const startsFirst = files === initial && prng.chance(0.3);
      if (startsFirst) await stage.command(other).start();
      holder.boot();
      await stage.require(
        'the new installation joins',
        WAY_BACK_MS_MAX,
        stage.until(() => (startsFirst ? ['standby', 'holding'] : ['stopped']).includes(holder.state)),
      );
      await stage.pause(TTL_MS);
      if (!startsFirst)
        await stage.command(stage.setup.preferred === null ? prng.pick([null, holder, other]) : null).start();
      else if (holder.disk.newerCopies.size > 0 || (holder.state === 'standby' && disk.marker?.isAhead))
        throw new Error('the initial files of a new installation count as edits');
    },
  },
  rescue: {
    mayLose: true,
    async play(stage, holder) {
      const { prng, history } = stage;
      const [last, ...others] = stage.inAnyOrder() as [ServiceNode, ...ServiceNode[]];
      const save = await stage.readHead();
      await stage.pause(prng.pick([0, 3_000]));
      const isSwitchOff = prng.chance(0.3);
      const heals = others.map((node) => (isSwitchOff ? stage.cutOff([node]) : () => node.boot()));
      if (!isSwitchOff) for (const node of others) node.cutPower();
      // A rescue also keeps what a crash may otherwise lose.
      history.insist(holder.disk.content as number);
      await stage.pause(NO_MAJORITY_MS);
      const starts = countStarts(others);
      await last.rescue(save);
      await untilRescued(stage, last);
      last.write();
      const rescued = last.disk.content as number;
      if (prng.chance(0.3)) await reboot(stage, last).then(() => untilRescued(stage, last));
      for (const heal of heals) {
        await stage.pause(prng.between(0, 3 * TTL_MS));
        heal();
        if (last.isRescuing && countStarts(others) > starts)
          throw new Error('a returning node has not waited for the claim');
      }
      await stage.require(
        'the rescue ends',
        WAY_BACK_MS_MAX,
        stage.until(() => !last.isRescuing),
      );
      if (!history.includes(await stage.readSave(), rescued))
        throw new Error('the rescued files have not become the save');
    },
  },
  // The lock is free when the others return, and they have a majority just before the rescuing node does.
  'late-claim': {
    mayLose: false,
    async play(stage, holder) {
      await stage.pause(CLAIM_WAIT_MS);
      await holder.stopUnit();
      await stage.require(
        'an ordinary takeover waits for no claim',
        CLAIM_WAIT_MS / 2,
        stage.until(() => stage.holder !== undefined),
      );
      for (const node of stage.nodes) await node.stopUnit();
      const [last, ...others] = stage.inAnyOrder() as [ServiceNode, ...ServiceNode[]];
      const [save, starts] = [await stage.readHead(), countStarts(others)];
      const [healLast, healOthers] = [stage.cutOff([last]), stage.cutOff(others)];
      const staysOn = stage.prng.chance(0.5);
      for (const node of others) await (staysOn ? node.boot() : node.powerOff());
      await stage.pause(NO_MAJORITY_MS);
      await last.rescue(save);
      await untilRescued(stage, last);
      healOthers();
      for (const node of others) node.boot();
      // The time for the claim begins with the majority, even if an earlier failure makes a node back off first.
      await stage.until(() => others.some(({ state }) => state === 'starting' || state === 'backing-off'));
      await stage.pause(stage.prng.between(0, CLAIM_WAIT_MS / 4));
      healLast();
      await stage.require(
        'the rescue ends',
        WAY_BACK_MS_MAX,
        stage.until(() => !last.isRescuing),
      );
      if (countStarts(others) > starts) throw new Error('a returning node has not waited for the claim');
    },
  },
  // A dead waiter with a long TTL keeps the lock from becoming vacant.
  'two-rescues': {
    mayLose: true,
    async play(stage) {
      const [rescuers, save] = [stage.inAnyOrder().slice(1), await stage.readHead()];
      const { client, life } = stage.connect();
      void client.lock(stage.lockName, { ttlMs: 6 * TTL_MS });
      await stage.pause(1_000);
      life.dead = true;
      const heal = stage.cutOff(stage.nodes);
      for (const node of stage.nodes) node.crashUnit();
      await stage.pause(NO_MAJORITY_MS);
      for (const node of rescuers) {
        await node.rescue(save);
        await untilRescued(stage, node);
        node.write();
      }
      heal();
      await stage.require(
        'both rescues end',
        WAY_BACK_MS_MAX,
        stage.until(() => !rescuers.some(({ isRescuing }) => isRescuing)),
      );
    },
  },
  'mistaken-rescue': {
    mayLose: true,
    async play(stage) {
      const [node] = stage.inAnyOrder() as [ServiceNode];
      const save = await stage.readHead();
      const heal = stage.cutOff([node]);
      await stage.pause(NO_MAJORITY_MS);
      await node.rescue(save);
      await untilRescued(stage, node);
      node.write();
      await stage.pause(stage.prng.between(0, 2 * TTL_MS));
      if (stage.prng.chance(0.3)) await node.endRescue();
      heal();
      await stage.require(
        'the rescue ends',
        WAY_BACK_MS_MAX,
        stage.until(() => !node.isRescuing),
      );
    },
  },
} as const satisfies Record<string, Episode>;
