/**
 * Injects network faults with tc, on the device of the route to each peer. With Ethernet and Wi-Fi on one subnet, a
 * server's address does not determine the outgoing device.
 */

import { runTool } from './run-tool.ts';
import { type NetworkFault, TcDevice } from './tc-device.ts';

export class TcInjector {
  readonly #run: typeof runTool;
  readonly #devices = new Map<string, TcDevice>();

  constructor(run = runTool) {
    this.#run = run;
  }

  /** Adopts a device on which a previous guard may have left qdiscs. The next `apply` first removes them. */
  inherit(device: string): void {
    this.#devices.set(device, new TcDevice(device, this.#run));
  }

  /** Makes exactly these faults active. */
  async apply(faults: readonly NetworkFault[]): Promise<void> {
    for (const { peer, target } of faults) {
      const targets = peer === null ? Object.keys(target.peers) : [peer];
      const unrouted = targets.find((node) => target.devices[node] === undefined);
      if (unrouted !== undefined) throw new Error(`this machine has no route to ${unrouted} now`);
      for (const node of targets) {
        const device = target.devices[node] as string;
        if (!this.#devices.has(device)) this.inherit(device);
      }
    }
    // If one device fails, the others must still be cleared.
    const updates = [...this.#devices].map(async ([device, tcDevice]) => {
      const deviceFaults = faultsOnDevice(device, faults);
      await tcDevice.apply(deviceFaults);
      if (deviceFaults.length === 0) this.#devices.delete(device);
    });
    const failed = (await Promise.allSettled(updates)).find((result) => result.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
  }

  /** Returns the number of affected datagrams by fault id, or null where the kernel has no separate counter. */
  async packets(faults: readonly NetworkFault[]): Promise<Map<string, number | null>> {
    const counts = new Map<string, number | null>();
    for (const [device, tcDevice] of this.#devices) {
      for (const [id, count] of await tcDevice.packets(faultsOnDevice(device, faults))) {
        const previous = counts.get(id);
        counts.set(id, count === null || previous === null ? null : (previous ?? 0) + count);
      }
    }
    return counts;
  }
}

/** Returns the faults with peers that are routed through `device`, each restricted to those peers. */
function faultsOnDevice(device: string, faults: readonly NetworkFault[]): NetworkFault[] {
  return faults.flatMap((fault) => {
    const { peer, target } = fault;
    const peers = Object.entries(target.peers).filter(([node]) => target.devices[node] === device);
    const usesDevice = peer === null ? peers.length > 0 : target.devices[peer] === device;
    return usesDevice ? [{ ...fault, target: { ...target, peers: Object.fromEntries(peers) } }] : [];
  });
}
