/**
 * Fault metrics. An ended fault is exported as 0 for two more scrapes, so that Prometheus records its end instead of a
 * gap. A fault that started and ended between two scrapes is still exported once.
 */

import type { FaultView } from '../api.ts';
import type { MetricName } from './table.ts';

export interface FaultValue {
  readonly name: MetricName;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

const SCRAPES_AFTER_END = 2;
/**
 * An ended fault is dropped after this long, even if it was never exported. Scrape intervals are shorter, and a newly
 * started Prometheus does not need old faults.
 */
const ENDED_RETENTION_MS = 300_000;

interface TrackedFault {
  fault: FaultView;
  isActive: boolean;
  /** When the fault was last seen active. */
  lastActiveAt: number;
  /** Whether the fault was exported as active at least once. */
  wasExported: boolean;
  scrapesLeft: number;
}

type Labels = Readonly<Record<'kind' | 'peer' | 'direction' | 'hand', string>>;

function labelsOf({ kind, peer, direction, hand }: FaultView): Labels {
  const isNetwork = hand === 'tc' || hand === 'nft' || hand === 'transport';
  return { kind, peer: isNetwork ? (peer ?? 'all') : 'none', direction, hand };
}

export class FaultValues {
  readonly #faults = new Map<string, TrackedFault>();
  /** Total datagrams affected by faults, by kind and peer. */
  readonly #packets = new Map<string, { readonly labels: Pick<Labels, 'kind' | 'peer'>; count: number }>();

  /** Records the faults that are active at `nowMs` on a monotonic clock. */
  observe(activeFaults: readonly FaultView[], nowMs: number): void {
    const ids = new Set(activeFaults.map(({ id }) => id));
    for (const [id, tracked] of this.#faults) {
      tracked.isActive = ids.has(id);
      if (tracked.isActive) tracked.lastActiveAt = nowMs;
      else if (nowMs - tracked.lastActiveAt > ENDED_RETENTION_MS) this.#faults.delete(id);
    }
    for (const fault of activeFaults) {
      const tracked = this.#faults.get(fault.id);
      this.#count(fault, tracked?.fault.packets ?? 0);
      if (tracked === undefined) {
        const initialState = {
          isActive: true,
          lastActiveAt: nowMs,
          wasExported: false,
          scrapesLeft: SCRAPES_AFTER_END,
        };
        this.#faults.set(fault.id, { fault, ...initialState });
      } else tracked.fault = fault;
    }
  }

  #count(fault: FaultView, previousPackets: number): void {
    if (fault.packets === null) return;
    const { kind, peer } = labelsOf(fault);
    const key = `${kind} ${peer}`;
    const entry = this.#packets.get(key) ?? { labels: { kind, peer }, count: 0 };
    entry.count += Math.max(0, fault.packets - previousPackets);
    this.#packets.set(key, entry);
  }

  /** The values for one scrape. */
  scrape(): FaultValue[] {
    const values = new Map<string, FaultValue>();
    const put = (name: MetricName, value: number, labels: FaultValue['labels']): void => {
      const key = JSON.stringify([name, labels]);
      // If an active and an ended fault have the same labels, the active one wins.
      values.set(key, { name, labels, value: Math.max(value, values.get(key)?.value ?? value) });
    };
    for (const [id, tracked] of this.#faults) {
      const { fault, isActive, wasExported } = tracked;
      const labels = labelsOf(fault);
      const active = isActive || !wasExported;
      put('bramble_fault_active', active ? 1 : 0, { ...labels });
      if (isActive) put('bramble_fault_expires_seconds', fault.expiresInMs / 1_000, { ...labels });
      tracked.wasExported = true;
      if (active) continue;
      tracked.scrapesLeft -= 1;
      if (tracked.scrapesLeft === 0) this.#faults.delete(id);
    }
    for (const { labels, count } of this.#packets.values())
      put('bramble_fault_packets_total', count, { ...labels });
    return [...values.values(), ...this.#effects()];
  }

  /** The combined delay and packet loss of the active faults, per peer. */
  #effects(): FaultValue[] {
    const delays = new Map<string, number>();
    const deliveryRatios = new Map<string, number>();
    for (const { fault, isActive } of this.#faults.values()) {
      if (!isActive || fault.direction === 'in') continue;
      const { peer } = labelsOf(fault);
      if (fault.kind === 'delay') delays.set(peer, (delays.get(peer) ?? 0) + (fault.delayMs ?? 0) / 1_000);
      const share = fault.kind === 'partition' ? 1 : fault.kind === 'loss' ? (fault.percent ?? 0) / 100 : 0;
      if (share > 0) deliveryRatios.set(peer, (deliveryRatios.get(peer) ?? 1) * (1 - share));
    }
    return [
      ...[...delays].map(([peer, value]) => ({
        name: 'bramble_fault_delay_seconds' as const,
        value,
        labels: { peer },
      })),
      ...[...deliveryRatios].map(([peer, share]) => ({
        name: 'bramble_fault_loss_ratio' as const,
        value: 1 - share,
        labels: { peer },
      })),
    ];
  }
}
