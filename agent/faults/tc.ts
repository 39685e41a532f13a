/**
 * Injects network faults with tc, on the device of the route to each peer. With Ethernet and Wi-Fi on one subnet, a
 * server's address does not determine the outgoing device.
 */

import type { Logger } from 'bramble';
import { FAULT_KINDS } from '../../core/base/fault-kinds.ts';
import type { Backend, Effect } from './backend.ts';
import type { NetworkFault } from './guard-protocol.ts';
import { peersOf } from './plan/route.ts';
import { runTool } from './run-tool.ts';
import { type LeafOutcome, TcDevice } from './tc-device.ts';

export class TcInjector implements Backend<NetworkFault> {
  readonly #logger: Logger;
  readonly #run: typeof runTool;
  #devices = new Map<string, TcDevice>();

  constructor(logger: Logger, run = runTool) {
    this.#logger = logger;
    this.#run = run;
  }

  async reconcile(wanted: readonly NetworkFault[], ended: readonly NetworkFault[]) {
    const devices = new Map<string, TcDevice>();
    for (const { target } of [...wanted, ...ended]) {
      for (const name of [...Object.values(target.devices), ...(target.formerDevices ?? [])]) {
        const key = `${name} ${target.owner}`;
        devices.set(key, this.#devices.get(key) ?? new TcDevice(name, target, this.#logger, this.#run));
      }
    }
    this.#devices = devices;
    // If one device fails, the others must still be cleared.
    const results = await Promise.allSettled([...devices.values()].map((device) => device.reconcile(wanted)));
    const outcomes = results.flatMap((result) => {
      if (result.status === 'rejected') throw result.reason;
      return result.value;
    });
    return new Map(wanted.map((fault) => [fault.id, effectOf(fault, outcomes)]));
  }
}

function effectOf(fault: NetworkFault, outcomes: readonly LeafOutcome[]): Effect {
  const own = outcomes.filter(({ faultIds }) => faultIds.includes(fault.id));
  const counter = FAULT_KINDS[fault.kind].tc?.counter ?? null;
  const newPackets = counter === null ? null : own.reduce((sum, leaf) => sum + (leaf[counter] ?? 0), 0);
  const isAffected = (peer: string): boolean => {
    // The clients may have a leaf on several devices.
    const leaves = own.filter(({ peers }) => peers.includes(peer));
    return leaves.length > 0 && leaves.every(({ problem }) => problem === undefined);
  };
  const missed = peersOf(fault).filter((peer) => !isAffected(peer));
  if (missed.length === 0) return { newPackets };
  const refusal = own.find(({ problem }) => problem !== undefined)?.problem;
  const idle = refusal ?? `this machine has no route to ${missed.join(', ')}`;
  const affects = peersOf(fault).filter(isAffected);
  return { newPackets, idle, ...(affects.length === 0 ? {} : { affects }) };
}
