/**
 * Decides whether a machine still has a virtual address, before its next holder adds it.
 *
 * An ARP reply is not proof: an access point with proxy ARP keeps replying with the MAC address of a dead holder. But
 * a machine that drops all IP traffic sends nothing else. So a reply is ignored only if its MAC address is that of a
 * former holder, and that MAC address does not respond to IP traffic for the virtual address.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { INTERNAL_PREFIX } from '../../core/client/recipes/layout.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { nextTick, readLock } from '../life-cycle/ticks.ts';
import { IDLE_POLL_MS } from '../life-cycle/timeouts.ts';
import type { VirtualAddress } from './network.ts';
import { respondsAt } from './responder.ts';

/** How long a successor waits for a reply to its ARP probe. This time is part of every outage. */
export const TAKEOVER_PROBE_MS = 200;
/** The first holder waits longer, because a sleeping Wi-Fi device replies late. */
export const FIRST_PROBE_MS = 1_000;
const FORMER_HOLDERS_MAX = 16;

export class Vacancy {
  readonly #client: Client;
  /** Has the MAC addresses of the former holders, separated by spaces. It outlasts a power cut of all nodes. */
  readonly #key: string;
  /** The last holder that this node saw as a standby. A holder cannot record itself while the disks are full. */
  #observed: { readonly token: number; readonly mac: string } | null = null;

  constructor(client: Client, address: string) {
    this.#client = client;
    this.#key = `${INTERNAL_PREFIX}vips/${address}`;
  }

  /**
   * Returns once no machine has the address. After a forced release or a restore, the previous holder may have it for
   * up to a TTL. A machine that has it for longer is foreign.
   */
  async wait(virtual: VirtualAddress, lock: LockHandle, end: AbortSignal, probeMs: number): Promise<void> {
    for (const deadline = nodeClock.now() + lock.ttlMs; !end.aborted; await sleep(TAKEOVER_PROBE_MS)) {
      const mac = await virtual.probe(probeMs);
      if (mac === null || (await Promise.race([this.#isStale(virtual, mac), untilAborted(end)]))) return;
      if (end.aborted || nodeClock.now() < deadline) continue;
      throw new CommandError(
        `Cannot use ${virtual.address}: the machine with the MAC address ${mac} already has it. Remove it from that machine, or choose an unused address outside the DHCP range`,
        EXIT.no,
      );
    }
  }

  /** Adds this node to the former holders. Only its first term writes. */
  async recordHolder({ mac }: VirtualAddress, lock: LockHandle): Promise<void> {
    const recorded = await this.#recorded();
    if (mac === undefined || recorded.includes(mac)) return;
    await this.#client.kv.put(this.#key, [...recorded, mac].slice(-FORMER_HOLDERS_MAX).join(' '), { lock });
  }

  /** Learns each holder's MAC address until `end`. A holder publishes its value only after it found the address vacant. */
  async observeHolders(virtual: VirtualAddress, election: string, end: AbortSignal): Promise<void> {
    let publishedToken: number | null = null;
    const observe = async (): Promise<void> => {
      // Polling a key would keep the cluster from becoming idle, and a lock listing does not.
      const token = (await readLock(this.#client, election))?.grants[0]?.token;
      if (token === undefined || token === this.#observed?.token) return;
      if (token !== publishedToken) {
        const leader = await this.#client.elections.leader(election);
        if (leader?.value) publishedToken = leader.token;
      }
      if (end.aborted || token !== publishedToken) return;
      const mac = await virtual.probe(FIRST_PROBE_MS);
      if (mac !== null && !end.aborted) this.#observed = { token, mac };
    };
    for (; !end.aborted; await nextTick(this.#client.clock, IDLE_POLL_MS, end))
      await observe().catch(() => {});
  }

  async #isStale(virtual: VirtualAddress, mac: string): Promise<boolean> {
    const isFormerHolder =
      mac === this.#observed?.mac || (await this.#recorded().catch((): string[] => [])).includes(mac);
    return isFormerHolder && !(await respondsAt(virtual, mac));
  }

  async #recorded(): Promise<string[]> {
    return (await this.#client.kv.get(this.#key))?.value.match(/\b(\w\w:){5}\w\w\b/g) ?? [];
  }
}
