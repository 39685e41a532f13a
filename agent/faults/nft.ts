/** Injects partitions with nft. The kernel expires each partition by itself. */

import { nodeClock } from '../../core/cli/index.ts';
import { droppedBy, type NftListing, nftScript, TABLE } from './plan/nft.ts';
import { runTool } from './run-tool.ts';
import type { NetworkFault } from './tc-device.ts';

/**
 * nft's error when our table is missing. Another program may have flushed all rules, as restarting Debian's
 * nftables.service does.
 */
const NO_TABLE = /No such file or directory/;

export class NftInjector {
  readonly #run: typeof runTool;

  constructor(run = runTool) {
    this.#run = run;
  }

  /** Makes exactly these faults active. */
  async apply(faults: readonly NetworkFault[]): Promise<void> {
    await this.#run('nft', ['-f', '-'], nftScript(faults, nodeClock.now()));
  }

  /** The datagrams that each fault has dropped, by id; null if the kernel or another program has ended the fault. */
  async packets(faults: readonly NetworkFault[]): Promise<Map<string, number | null>> {
    if (faults.length === 0) return new Map();
    const text = await this.#run('nft', ['-j', 'list', 'table', ...TABLE.split(' ')]).catch(
      (error: Error) => {
        if (NO_TABLE.test(error.message)) return '{"nftables":[]}';
        throw error;
      },
    );
    const listing = JSON.parse(text) as NftListing;
    return new Map(faults.map((fault) => [fault.id, droppedBy(fault, listing)]));
  }
}
