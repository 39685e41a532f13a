/**
 * Manages the tc and netem state of one network device.
 *
 * Invariants: after a failed command, either none of our qdiscs remains on the device, or the next `apply` first
 * removes them. Another program's root qdisc is never modified.
 */

import { FAULT_KINDS } from '../../core/base/fault-kinds.ts';
import type { GuardedFault, NetworkTarget } from './guard-protocol.ts';
import {
  FIRST_BAND,
  type Leaf,
  leaves,
  netemProblem,
  peersByBand,
  type Qdisc,
  ROOT_HANDLE,
  rootOwner,
  tcCommands,
} from './plan/netem.ts';
import type { runTool } from './run-tool.ts';

export type NetworkFault = GuardedFault & { readonly target: NetworkTarget };

interface QdiscStats extends Qdisc {
  readonly parent?: string;
  readonly packets: number;
  readonly drops: number;
}

export class TcDevice {
  readonly #device: string;
  readonly #run: typeof runTool;
  /** Null if the device's state is unknown, in which case the next `apply` first removes our qdiscs. */
  #leaves: readonly Leaf[] | null = null;

  constructor(device: string, run: typeof runTool) {
    this.#device = device;
    this.#run = run;
  }

  /** Makes exactly these faults active. */
  async apply(faults: readonly NetworkFault[]): Promise<void> {
    const problem = netemProblem(faults);
    if (problem !== null) throw new Error(problem);
    const device = this.#device;
    if (this.#leaves === null || this.#leaves.length === 0) {
      const owner = await ownerOf(device, this.#run);
      if (owner === 'other' && faults.length > 0) {
        throw new Error(
          `${device} has a queueing discipline that bramble did not create and will not replace; see: tc qdisc show dev ${device}`,
        );
      }
      if (owner === 'bramble') await clearDevice(device, this.#run);
      this.#leaves = [];
    }
    const desiredLeaves = leaves(faults);
    try {
      // Another program may have replaced the root in the meantime, so this checks the owner first.
      if (desiredLeaves.length === 0) await clearDevice(device, this.#run);
      else for (const args of tcCommands(device, this.#leaves, desiredLeaves)) await this.#run('tc', args);
      this.#leaves = desiredLeaves;
    } catch (error) {
      this.#leaves = null;
      await clearDevice(device, this.#run);
      this.#leaves = [];
      throw error;
    }
  }

  /** Returns the number of affected datagrams by fault id, or null where the kernel has no separate counter. */
  async packets(faults: readonly NetworkFault[]): Promise<Map<string, number | null>> {
    const output = await this.#run('tc', ['-s', '-j', 'qdisc', 'show', 'dev', this.#device]);
    const qdiscs = JSON.parse(output) as QdiscStats[];
    return new Map(
      faults.map(({ id, kind, peer }) => {
        const bands = peersByBand(faults).flatMap(({ node }, index) =>
          peer === null || peer === node ? [`${ROOT_HANDLE}${(FIRST_BAND + index).toString(16)}`] : [],
        );
        const matching = qdiscs.filter(({ parent }) => parent !== undefined && bands.includes(parent));
        const sum = (count: (qdisc: QdiscStats) => number): number =>
          matching.reduce((all, qdisc) => all + count(qdisc), 0);
        const counterName = FAULT_KINDS[kind].tc?.counter ?? null;
        return [id, counterName === null ? null : sum((qdisc) => qdisc[counterName])];
      }),
    );
  }
}

/** tc errors which prove that none of our qdiscs exists. Other errors, such as a timeout, prove nothing. */
const NO_QDISC_ERRORS = /Cannot find device|it is not installed/;

async function ownerOf(device: string, run: typeof runTool): Promise<ReturnType<typeof rootOwner>> {
  try {
    return rootOwner(JSON.parse(await run('tc', ['-j', 'qdisc', 'show', 'dev', device])) as Qdisc[]);
  } catch (error) {
    if (NO_QDISC_ERRORS.test((error as Error).message)) return 'none';
    throw error;
  }
}

/** Removes our root qdisc, if the device exists and has one. */
async function clearDevice(device: string, run: typeof runTool): Promise<void> {
  if ((await ownerOf(device, run)) === 'bramble') await run('tc', ['qdisc', 'del', 'dev', device, 'root']);
}
