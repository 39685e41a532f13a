/**
 * Keeps each fault of tc on the devices that lead to its peers. Routes change while a fault stands: a person pulls
 * the cable, and Wi-Fi takes over.
 *
 * Invariant: the written faults name every device that has something of ours. So a fault leaves its old device
 * before the new one is written down, and comes to the new one after that.
 */

import { interfaceOf } from './local-address.ts';
import { runTool, ToolError } from './run-tool.ts';
import { TcHand } from './tc.ts';
import type { NetworkFault } from './tc-device.ts';

export class RoutedHand extends TcHand {
  readonly #interfaceOf: typeof interfaceOf;
  /** Why the kernel refused a fault on the device that its route had moved to, by the fault's id. */
  readonly #refusals = new Map<string, string>();

  constructor(run = runTool, way = interfaceOf) {
    super(run);
    this.#interfaceOf = way;
  }

  /** Puts these faults in force as far as they have devices. */
  override async apply(faults: readonly NetworkFault[]): Promise<void> {
    await super.apply(faults.flatMap(withDevice));
  }

  /**
   * Moves the faults whose routes have changed. `keep` remembers and writes down where all faults are. If the kernel
   * refuses, the faults do nothing, and the next call tries again.
   */
  async follow(
    faults: readonly NetworkFault[],
    keep: (faults: readonly NetworkFault[]) => Promise<void>,
  ): Promise<void> {
    const now = this.#allRouted(faults);
    if (now.every((fault, index) => fault === faults[index])) return;
    const staying = now.map((fault, index) => staysOn(faults[index] as NetworkFault, fault));
    await this.apply(staying);
    await keep(now);
    const moved = now.filter((fault, index) => fault !== faults[index]);
    for (const { id } of moved) this.#refusals.delete(id);
    try {
      await this.apply(now);
    } catch (error) {
      for (const { id } of moved) this.#refusals.set(id, (error as Error).message);
      await this.apply(staying);
      await keep(staying);
    }
  }

  /** Why a fault does nothing towards one of its peers; null if it acts on all of them. */
  idle(fault: NetworkFault): string | null {
    const lost = meant(fault).filter((node) => fault.target.devices[node] === undefined);
    if (lost.length === 0) return null;
    return this.#refusals.get(fault.id) ?? `this machine has no route to ${lost.join(', ')}`;
  }

  /** The faults with today's devices; all as they are if the machine is too busy to tell. */
  #allRouted(faults: readonly NetworkFault[]): readonly NetworkFault[] {
    try {
      return faults.map((fault) => this.#routed(fault));
    } catch (error) {
      if (error instanceof ToolError) return faults;
      throw error;
    }
  }

  /** The fault with today's devices; the same object if they are as before. */
  #routed(fault: NetworkFault): NetworkFault {
    const { own, devices } = fault.target;
    if (own === undefined) return fault;
    const found = meant(fault).flatMap((node) => {
      const device = this.#interfaceOf(own, fault.target.peers[node]);
      return device === null ? [] : [[node, device.name] as const];
    });
    const isSame =
      found.length === meant(fault).filter((node) => devices[node] !== undefined).length &&
      found.every(([node, name]) => devices[node] === name);
    return isSame ? fault : { ...fault, target: { ...fault.target, devices: Object.fromEntries(found) } };
  }
}

const meant = ({ peer, target }: NetworkFault): readonly string[] =>
  peer === null ? Object.keys(target.peers) : [peer];

/** The fault towards the peers that have a device; none if no peer has. */
function withDevice(fault: NetworkFault): NetworkFault[] {
  const { target } = fault;
  const nodes = meant(fault).filter((node) => target.devices[node] !== undefined);
  if (nodes.length === 0) return [];
  const peers = Object.entries(target.peers).filter(([node]) => target.devices[node] !== undefined);
  return [{ ...fault, target: { ...target, peers: Object.fromEntries(peers) } }];
}

/** The fault on the devices that it has both before and after. */
function staysOn(before: NetworkFault, after: NetworkFault): NetworkFault {
  const both = Object.entries(after.target.devices).filter(
    ([node, device]) => before.target.devices[node] === device,
  );
  return { ...after, target: { ...after.target, devices: Object.fromEntries(both) } };
}
