/**
 * Keeps each tc fault on the devices of the routes to its peers. Routes can change while a fault is active, for example
 * when Ethernet is unplugged and Wi-Fi takes over.
 *
 * Invariant: the persisted faults list every device that has one of our qdiscs. A fault is therefore removed from its
 * old device before the new device is persisted, and applied to the new device afterwards.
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

  /** Applies these faults to the peers that have a route. */
  override async apply(faults: readonly NetworkFault[]): Promise<void> {
    await super.apply(faults.flatMap(withDevice));
  }

  /**
   * Moves the faults whose routes have changed. `persist` stores the devices of all faults. If the kernel rejects the
   * move, those faults have no effect until the next call retries it.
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

  /** Returns why a fault has no effect on one of its peers, or null if it affects all of them. */
  idle(fault: NetworkFault): string | null {
    const lost = meant(fault).filter((node) => fault.target.devices[node] === undefined);
    if (lost.length === 0) return null;
    return this.#refusals.get(fault.id) ?? `this machine has no route to ${lost.join(', ')}`;
  }

  /** Returns the faults with their current devices, or unchanged if a route lookup times out. */
  #allRouted(faults: readonly NetworkFault[]): readonly NetworkFault[] {
    try {
      return faults.map((fault) => this.#routed(fault));
    } catch (error) {
      if (error instanceof ToolError) return faults;
      throw error;
    }
  }

  /** Returns the fault with its current devices, or the same object if they have not changed. */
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

/** Restricts a fault to the peers that have a device. Returns an empty list if none has. */
function withDevice(fault: NetworkFault): NetworkFault[] {
  const { target } = fault;
  const nodes = meant(fault).filter((node) => target.devices[node] !== undefined);
  if (nodes.length === 0) return [];
  const peers = Object.entries(target.peers).filter(([node]) => target.devices[node] !== undefined);
  return [{ ...fault, target: { ...target, peers: Object.fromEntries(peers) } }];
}

/** Restricts a fault to the devices that are the same before and after a route change. */
function staysOn(before: NetworkFault, after: NetworkFault): NetworkFault {
  const both = Object.entries(after.target.devices).filter(
    ([node, device]) => before.target.devices[node] === device,
  );
  return { ...after, target: { ...after.target, devices: Object.fromEntries(both) } };
}
