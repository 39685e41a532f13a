/**
 * Keeps each tc fault on the devices of the routes to its peers. Routes can change while a fault is active, for example
 * when Ethernet is unplugged and Wi-Fi takes over.
 *
 * Invariant: the persisted faults list every device that has one of our qdiscs. A fault is therefore removed from its
 * old device before the new device is persisted, and applied to the new device afterwards.
 */

import { routeDevice } from './local-address.ts';
import { runTool, ToolError } from './run-tool.ts';
import { TcInjector } from './tc.ts';
import type { NetworkFault } from './tc-device.ts';

export class RoutingInjector extends TcInjector {
  readonly #lookUpDevice: typeof routeDevice;
  /** Why the kernel refused a fault on the device that its route had moved to, by the fault's id. */
  readonly #refusals = new Map<string, string>();

  constructor(run = runTool, lookUpDevice = routeDevice) {
    super(run);
    this.#lookUpDevice = lookUpDevice;
  }

  /** Applies these faults to the peers that have a route. */
  override async apply(faults: readonly NetworkFault[]): Promise<void> {
    await super.apply(faults.flatMap(withDevice));
  }

  /**
   * Moves the faults whose routes have changed. `persist` stores the devices of all faults. If the kernel rejects the
   * move, those faults have no effect until the next call retries it.
   */
  async followRoutes(
    faults: readonly NetworkFault[],
    persist: (faults: readonly NetworkFault[]) => Promise<void>,
  ): Promise<void> {
    const routed = this.#allRouted(faults);
    if (routed.every((fault, index) => fault === faults[index])) return;
    const onOldDevices = routed.map((fault, index) =>
      onUnchangedDevices(faults[index] as NetworkFault, fault),
    );
    await this.apply(onOldDevices);
    await persist(routed);
    const moved = routed.filter((fault, index) => fault !== faults[index]);
    for (const { id } of moved) this.#refusals.delete(id);
    try {
      await this.apply(routed);
    } catch (error) {
      for (const { id } of moved) this.#refusals.set(id, (error as Error).message);
      await this.apply(onOldDevices);
      await persist(onOldDevices);
    }
  }

  /** Returns why a fault has no effect on one of its peers, or null if it affects all of them. */
  idleReason(fault: NetworkFault): string | null {
    const unrouted = targetPeers(fault).filter((node) => fault.target.devices[node] === undefined);
    if (unrouted.length === 0) return null;
    return this.#refusals.get(fault.id) ?? `this machine has no route to ${unrouted.join(', ')}`;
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
    const currentDevices = targetPeers(fault).flatMap((node) => {
      const device = this.#lookUpDevice(own, fault.target.peers[node]);
      return device === null ? [] : [[node, device.name] as const];
    });
    const isSame =
      currentDevices.length === targetPeers(fault).filter((node) => devices[node] !== undefined).length &&
      currentDevices.every(([node, name]) => devices[node] === name);
    return isSame
      ? fault
      : { ...fault, target: { ...fault.target, devices: Object.fromEntries(currentDevices) } };
  }
}

const targetPeers = ({ peer, target }: NetworkFault): readonly string[] =>
  peer === null ? Object.keys(target.peers) : [peer];

/** Restricts a fault to the peers that have a device. Returns an empty list if none has. */
function withDevice(fault: NetworkFault): NetworkFault[] {
  const { target } = fault;
  const nodes = targetPeers(fault).filter((node) => target.devices[node] !== undefined);
  if (nodes.length === 0) return [];
  const peers = Object.entries(target.peers).filter(([node]) => target.devices[node] !== undefined);
  return [{ ...fault, target: { ...target, peers: Object.fromEntries(peers) } }];
}

/** Restricts a fault to the devices that are the same before and after a route change. */
function onUnchangedDevices(before: NetworkFault, after: NetworkFault): NetworkFault {
  const unchangedDevices = Object.entries(after.target.devices).filter(
    ([node, device]) => before.target.devices[node] === device,
  );
  return { ...after, target: { ...after.target, devices: Object.fromEntries(unchangedDevices) } };
}
