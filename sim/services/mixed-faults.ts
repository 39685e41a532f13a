/** Faults that overlap at random, some of them aimed at a node that has just changed its state. */

import { BrambleError } from '../../core/base/errors.ts';
import type { Client } from '../../core/client/client.ts';
import { CommandError } from '../../host/process/exit.ts';
import { NO_MAJORITY_MS } from '../../service-manager/life-cycle/timeouts.ts';
import { DISK_FAULTS } from '../../service-manager/records/disk-faults.ts';
import { type ServiceNode, TTL_MS } from './node.ts';
import type { ServiceStage } from './stage.ts';

const AIMED_CHANCE = 0.15;
const AIMED_MAX = 4;

type Fault = (stage: ServiceStage, node: ServiceNode, forMs: number) => unknown;

/** Begins a fault, and ends it with the function that `begin` returns. */
const lasting =
  (begin: (node: ServiceNode, stage: ServiceStage) => () => void): Fault =>
  (stage, node, forMs) =>
    stage.pause(forMs).then(begin(node, stage));

function raise<Flag extends string>(flags: Record<NoInfer<Flag>, boolean>, flag: Flag): () => void {
  flags[flag] = true;
  return () => {
    flags[flag] = false;
  };
}

/** An owner's command, which is killed if it takes longer than the fault. */
const interrupted =
  (command: (stage: ServiceStage, node: ServiceNode, client: Client) => Promise<unknown>): Fault =>
  async (stage, node, forMs) => {
    const { client, life } = stage.connect();
    const ended = command(stage, node, client).catch((error: unknown) => {
      if (!(error instanceof BrambleError || error instanceof CommandError)) throw error;
    });
    await Promise.race([ended, stage.pause(forMs)]);
    life.dead = true;
  };

const FAULTS: Readonly<Record<string, Fault>> = {
  signal: ({ prng }, node) => node.signal(prng.pick(['SIGTERM', 'SIGTERM', 'SIGINT', 'SIGHUP'] as const)),
  crash: (_stage, node) => node.crashUnit(),
  freeze: (_stage, node, forMs) => node.freeze(forMs),
  partition: lasting((node, stage) => stage.cutOff([node])),
  'switch-off': lasting((_node, stage) => stage.cutOff(stage.nodes)),
  'failing-saves': lasting(({ disk }) => raise(disk, 'failsSaves')),
  'failing-check': lasting((node) => raise(node, 'failsCheck')),
  'failing-start': lasting((node) => raise(node, 'failsAtStart')),
  'missing-program': lasting((node) => raise(node, 'isProgramMissing')),
  'hung-service': (_stage, node) => raise(node, 'isHung'),
  'crashed-service': (_stage, node) => node.crashService(),
  'restarted-service': (_stage, node, forMs) => node.restartService(forMs),
  'failing-probe': lasting((node) => raise(node, 'isProbeWrong')),
  async 'long-unsaved'(stage, node, forMs) {
    const endSaves = raise(node.disk, 'failsSaves');
    await stage.pause(forMs);
    const endProbe = raise(node, 'isProbeWrong');
    await stage.pause(2 * forMs);
    endProbe();
    await stage.pause(forMs);
    endSaves();
  },
  'failing-disk': lasting(({ disk }, { prng, history }) => {
    // Together with an outage or a crash, neither the disk nor the cluster can record what is unsaved.
    history.excuse(disk.content, null, disk.attemptedAtMs);
    disk.fault = prng.pick(DISK_FAULTS);
    return () => {
      disk.fault = null;
    };
  }),
  'pulled-plug': lasting((node) => {
    node.cutPower();
    return () => node.boot();
  }),
  async reboot(stage, node, forMs) {
    await node.powerOff();
    await stage.pause(forMs);
    node.boot();
  },
  'interrupted-restore': interrupted((stage, _node, client) => stage.restore(client)),
  'interrupted-move': interrupted((stage, node, client) => stage.move(node, client)),
  'forced-move': interrupted((stage, node, client) => stage.move(node, client, true)),
  'prepared-standby': interrupted((stage, _node, client) => stage.prepareNext(client)),
  'stop-and-edit': interrupted(async (stage, _node, client) => {
    await stage.command(null, client).stop(0);
    const stopped = stage.nodes.find(({ state }) => state === 'stopped');
    stopped?.edit('in-place');
    if (stage.prng.chance(0.5)) stopped?.startByHand();
  }),
  'interrupted-start': interrupted((stage, node, client) => stage.command(node, client).start()),
  async 'rescue-in-partition'(stage, node, forMs) {
    const save = await stage.readHead();
    const heal = stage.cutOff(stage.prng.pick([[node], stage.nodes]));
    await stage.pause(NO_MAJORITY_MS);
    await node.rescue(save);
    await stage.pause(NO_MAJORITY_MS / 2 + forMs);
    heal();
  },
};

export async function mixFaults(stage: ServiceStage): Promise<void> {
  const { prng } = stage;
  const active: unknown[] = [];
  const { members } = stage;
  const inject = (node: ServiceNode, kind = prng.pick(Object.keys(FAULTS))): void => {
    const member = members.find(({ nodes }) => nodes.includes(node)) as ServiceStage;
    stage.recordFault(
      kind === 'signal' ? `signal-while-${node.state}` : kind,
      `${node.name} ${member.lockName}`,
    );
    active.push((FAULTS[kind] as Fault)(member, node, prng.between(100, 2 * TTL_MS)));
  };
  const aimed: Promise<void>[] = [];
  const aim = (node: ServiceNode): void => {
    if (aimed.length >= AIMED_MAX || !prng.chance(AIMED_CHANCE)) return;
    const kind = prng.chance(0.5) ? 'signal' : undefined;
    aimed.push(stage.pause(prng.pick([0, 5, 100])).then(() => inject(node, kind)));
  };
  for (const member of members) member.onState = aim;
  stage.hasHadMixedFaults = true;
  for (let left = prng.between(3, 8); left > 0; left--) {
    const { holder, nodes } = members.length > 1 ? prng.pick(members) : stage;
    inject((prng.chance(0.6) && holder) || prng.pick(nodes));
    await stage.pause(prng.between(0, TTL_MS));
  }
  await Promise.all(active);
  for (const member of members) member.onState = () => {};
  await Promise.all(aimed);
  await Promise.all(active);
}
