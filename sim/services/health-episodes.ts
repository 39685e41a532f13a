/** Episodes in which the service runs but does not work, or only seems not to. */

import { DISK_POLL_MS, READY_POLL_MS } from '../../service-manager/life-cycle/timeouts.ts';
import { DISK_FAULTS } from '../../service-manager/records/disk-faults.ts';
import { CRASHES_MIN } from '../../service-manager/status/ranking.ts';
import { type Defect, LATE_MS } from './model-program.ts';
import { PROBE, type ServiceNode, TTL_MS, UNIT_STOP_MS } from './node.ts';
import type { Episode, ServiceStage } from './stage.ts';

/** A start that uses up its time, its stop, and the next takeover. */
const ATTEMPT_MS = PROBE.startTimeoutMs + UNIT_STOP_MS;
const DISK_MS = DISK_POLL_MS + READY_POLL_MS + UNIT_STOP_MS;
/** The longest pause of a save. It outlasts the most failed probes that are allowed. */
const LONG_PAUSE_MS = 6_000;

const countStarts = ({ nodes }: ServiceStage): number => nodes.reduce((sum, { starts }) => sum + starts, 0);

async function requireUndisturbed(stage: ServiceStage, despite: string, forMs: number): Promise<void> {
  const [{ holder }, starts] = [stage, countStarts(stage)];
  await stage.pause(forMs);
  if (holder === undefined || stage.holder !== holder || countStarts(stage) > starts)
    throw new Error(`the service was stopped because of ${despite}`);
}

const requireServer = (stage: ServiceStage, nodes: readonly ServiceNode[], withinMs: number): Promise<void> =>
  stage.require(
    `the service serves on ${nodes.map(({ name }) => name).join(' or ')}`,
    withinMs,
    stage.until(() => nodes.some((node) => node.serves && node === stage.holder)),
  );

async function failSavesAndProbe(stage: ServiceStage, holder: ServiceNode): Promise<void> {
  holder.disk.failsSaves = true;
  holder.write();
  await stage.pause(stage.prng.pick([0, ATTEMPT_MS]));
  holder.isProbeWrong = true;
  await stage.requireStatus(
    'the probe and the saves fail',
    ({ level, remedy }) => level === 'failure' && remedy?.endsWith('--from-last-save') === true,
    ATTEMPT_MS,
  );
}

export const HEALTH_EPISODES = {
  hang: {
    mayLose: false,
    needs: { hasProbe: true },
    async play(stage, holder) {
      const [others, isAlone] = [stage.othersOf(holder), stage.prng.chance(0.3)];
      if (isAlone) await Promise.all(others.map((node) => node.stopUnit()));
      // Nearly every probe then meets a save.
      holder.disk.pauseMs = stage.prng.pick([0, 600]);
      holder.isHung = true;
      await stage.requireStatus(
        'it hangs',
        ({ state }) => state === 'probe failing' || stage.holder !== holder || !holder.isHung,
        4_000,
      );
      await requireServer(stage, isAlone ? [holder] : others, ATTEMPT_MS);
    },
  },
  'unsaved-hang': {
    mayLose: false,
    needs: { hasProbe: true },
    async play(stage, holder) {
      const [{ starts }, others] = [holder, stage.othersOf(holder)];
      const startsElsewhere = countStarts(stage) - starts;
      await failSavesAndProbe(stage, holder);
      await stage.require(
        'the service restarts',
        ATTEMPT_MS,
        stage.until(() => holder.starts > starts),
      );
      // The probe's cause may hit every node, come and go, and outlast the start timeout.
      for (let left = stage.prng.between(1, 4); left > 0; left--) {
        await stage.pause(stage.prng.between(0, 2 * ATTEMPT_MS));
        holder.isProbeWrong = stage.prng.chance(0.5);
        holder.isHung = !holder.isProbeWrong;
        for (const node of others) node.isProbeWrong = holder.isProbeWrong;
      }
      if (countStarts(stage) - holder.starts > startsElsewhere)
        throw new Error('a failing probe has moved a service whose saves fail');
    },
  },
  'unsaved-hang-ends': {
    mayLose: true,
    needs: { hasProbe: true },
    async play(stage, holder) {
      const others = stage.othersOf(holder);
      await failSavesAndProbe(stage, holder);
      await stage.pause(ATTEMPT_MS);
      // A daemon would restart a service that exits.
      const ending = stage.prng.pick(['move', 'disk', stage.setup.hasDaemon ? 'move' : 'exit'] as const);
      if (ending === 'move') await stage.move(others[0] as ServiceNode, undefined, true);
      else if (ending === 'exit') holder.crashService();
      else holder.disk.fault = stage.prng.pick(DISK_FAULTS);
      await requireServer(stage, others, DISK_MS + TTL_MS);
      if (ending === 'move') await requireUndisturbed(stage, '--prefer, after a forced move', TTL_MS);
    },
  },
  'dead-waiters': {
    mayLose: true,
    needs: { hasProbe: true },
    async play(stage) {
      // Their former processes stay in the queue, and may each get the lock for a TTL. The stage watches `status`.
      for (let round = 0; round < 4; round++) {
        for (const node of stage.nodes) node.crashUnit();
        await stage.pause(stage.prng.between(2_000, 4_000));
      }
      await requireServer(stage, stage.nodes, 4 * ATTEMPT_MS);
    },
  },
  'harmless-pauses': {
    mayLose: false,
    needs: { hasProbe: true, hasDaemon: true },
    async play(stage, holder) {
      holder.disk.pauseMs = LONG_PAUSE_MS;
      await requireUndisturbed(stage, 'the pause of a save', LONG_PAUSE_MS);
      holder.disk.pauseMs = 0;
      await requireUndisturbed(stage, 'the pause of a save', LONG_PAUSE_MS / 2);
      holder.startMs = 2_000;
      holder.restartService(4_000);
      await requireUndisturbed(stage, 'its owner’s restart', PROBE.startTimeoutMs + 2_000);
    },
  },
  'slow-start': {
    mayLose: false,
    needs: { hasDaemon: true, preferred: null },
    async play(stage, holder) {
      const [target, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      // Without a probe, a start has no time limit.
      if (stage.setup.hasProbe) target.startMs = PROBE.startTimeoutMs - 2_000;
      else target.activationMs = 2 * PROBE.startTimeoutMs;
      const served = stage.move(target).then(() => target.serves, String);
      await stage.until(() => stage.holder === target);
      await stage.pause(1_500);
      await stage.requireStatus('it starts', ({ state }) => state === 'starting', 1_000);
      const isMovedOn = stage.prng.chance(0.3);
      if (isMovedOn) await stage.move(other);
      const outcome = await served;
      if (isMovedOn ? !other.serves : outcome !== true)
        throw new Error(`a move did not wait for the start: ${outcome}`);
    },
  },
  'failed-move': {
    mayLose: false,
    needs: { hasProbe: true, hasDaemon: true, preferred: null },
    async play(stage, holder) {
      const [target, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      const { starts } = other;
      target.defect = stage.prng.pick(['never-serves', 'stuck-in-start', null] as const);
      target.failsAtStart = target.defect === null;
      const outcome = await stage.move(target).then(() => null, String);
      if (!outcome?.includes(', because ') || !holder.serves || other.starts > starts)
        throw new Error(`a failed move has ended on ${stage.holder?.name}, with ${outcome}`);
    },
  },
  'broken-standbys': {
    mayLose: false,
    needs: { hasProbe: true, hasDaemon: true, preferred: null },
    async play(stage, holder) {
      const others = stage.othersOf(holder);
      const isTimeout = stage.prng.chance(0.3);
      for (const node of others) {
        await stage.require(
          'the standbys are back',
          ATTEMPT_MS,
          stage.until(() => others.every(({ state }) => state === 'standby')),
        );
        if (isTimeout) node.defect = 'never-serves';
        else node.failsAtStart = true;
        await stage.move(node).catch(String);
        await requireServer(stage, [holder], 3 * ATTEMPT_MS);
      }
      await stage.requireStatus(
        isTimeout ? 'timeouts are no failed starts' : 'no standby can start it',
        ({ standbys, problems }) =>
          standbys.length === 2 && problems.join().includes('every standby') !== isTimeout,
        ATTEMPT_MS,
      );
    },
  },
  'works-on-one-node': {
    mayLose: false,
    needs: { hasProbe: true },
    async play(stage, holder) {
      const [good, other] = stage.othersOf(holder) as [ServiceNode, ServiceNode];
      const defects: Defect[] = ['never-serves', 'stuck-in-start'];
      for (const node of [holder, other]) node.defect = stage.prng.pick(defects);
      if (stage.prng.chance(0.3)) {
        await good.stopUnit();
        await stage.requireStatus(
          'no start succeeds',
          ({ state, level }) => state === 'probe failing' && level === 'failure',
          4 * ATTEMPT_MS,
        );
        good.boot();
      }
      let sinceMs = stage.now;
      const hasStayed = (): boolean => {
        if (!good.serves) sinceMs = stage.now;
        return stage.now - sinceMs > PROBE.startTimeoutMs;
      };
      await stage.require(`the service stays on ${good.name}`, 5 * ATTEMPT_MS, stage.until(hasStayed));
    },
  },
  'wrong-probe': {
    mayLose: false,
    needs: { hasProbe: true },
    async play(stage) {
      const reset = stage.prng.pick(['changed', 'passed', null]);
      for (let left = reset === null ? 1 : 2; left > 0; left--) {
        const starts = stage.nodes.map((node) => node.starts);
        for (const node of stage.nodes) node.isProbeWrong = true;
        await stage.requireStatus(
          'the probe passes nowhere',
          ({ state, level }) => state === 'probe failing' && level === 'failure',
          6 * ATTEMPT_MS,
        );
        if (stage.nodes.some((node, at) => node.starts === starts[at]))
          throw new Error('a node was not tried');
        await requireUndisturbed(stage, 'a wrong probe', PROBE.startTimeoutMs + 2_000);
        if (left === 1) return;
        if (reset === 'passed') await stage.settle();
        else await changeProbe(stage);
      }
    },
  },
  'late-crashes': {
    mayLose: false,
    async play(stage, holder) {
      for (const node of stage.nodes) node.defect = 'crashes-late';
      holder.crashService();
      const withinMs = (CRASHES_MIN + 1) * (LATE_MS + UNIT_STOP_MS);
      await stage.requireStatus('it keeps crashing', ({ state }) => state === 'crashing', withinMs);
    },
  },
  'failed-disk': {
    mayLose: true,
    async play(stage, holder) {
      const [[good, bad], fault] = [
        stage.othersOf(holder) as [ServiceNode, ServiceNode],
        stage.prng.pick(DISK_FAULTS),
      ];
      const isAlone = stage.prng.chance(0.4);
      if (isAlone) await good.stopUnit();
      holder.write();
      holder.disk.fault = bad.disk.fault = fault;
      await stage.requireStatus(
        'the disk fails',
        ({ state, level }) => state === 'disk failing' && level === 'failure',
        DISK_POLL_MS + 2_000,
      );
      if (isAlone) await requireUndisturbed(stage, 'its disk, without a standby', DISK_MS);
      good.boot();
      await requireServer(stage, [good], DISK_MS);
      if (fault === 'read-only' && stage.history.findLost([good.disk.content]))
        throw new Error('the files of a read-only disk were not saved');
      const expected = fault === 'read-only' ? 'disk failing' : 'newer files';
      await stage.requireStatus(
        expected,
        ({ state, standbys }) => state === expected && standbys.length === 0,
      );
    },
  },
} as const satisfies Record<string, Episode>;

async function changeProbe(stage: ServiceStage): Promise<void> {
  await Promise.all(stage.nodes.map((node) => node.stopUnit()));
  for (const node of stage.nodes) {
    node.probeId += '+';
    node.boot();
  }
}
