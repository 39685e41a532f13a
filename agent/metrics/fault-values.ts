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

const SCRAPES_AFTER = 2;
/**
 * An ended fault is dropped after this long, even if it was never exported. Scrape intervals are shorter, and a newly
 * started Prometheus does not need old faults.
 */
const UNTOLD_MS_MAX = 300_000;

interface Remembered {
  fault: FaultView;
  stands: boolean;
  /** When the fault was last seen active. */
  stoodAt: number;
  /** Whether the fault was exported as active at least once. */
  told: boolean;
  scrapesLeft: number;
}

type Labels = Readonly<Record<'kind' | 'peer' | 'direction' | 'hand', string>>;

function labelsOf({ kind, peer, direction, hand }: FaultView): Labels {
  const isNetwork = hand === 'tc' || hand === 'nft' || hand === 'transport';
  return { kind, peer: isNetwork ? (peer ?? 'all') : 'none', direction, hand };
}

export class FaultValues {
  readonly #faults = new Map<string, Remembered>();
  /** Total datagrams affected by faults, by kind and peer. */
  readonly #packets = new Map<string, { readonly labels: Pick<Labels, 'kind' | 'peer'>; count: number }>();

  /** Records the faults that are active at `nowMs` on a monotonic clock. */
  observe(standing: readonly FaultView[], nowMs: number): void {
    const ids = new Set(standing.map(({ id }) => id));
    for (const [id, known] of this.#faults) {
      known.stands = ids.has(id);
      if (known.stands) known.stoodAt = nowMs;
      else if (nowMs - known.stoodAt > UNTOLD_MS_MAX) this.#faults.delete(id);
    }
    for (const fault of standing) {
      const known = this.#faults.get(fault.id);
      this.#count(fault, known?.fault.packets ?? 0);
      if (known === undefined) {
        const fresh = { stands: true, stoodAt: nowMs, told: false, scrapesLeft: SCRAPES_AFTER };
        this.#faults.set(fault.id, { fault, ...fresh });
      } else known.fault = fault;
    }
  }

  #count(fault: FaultView, before: number): void {
    if (fault.packets === null) return;
    const { kind, peer } = labelsOf(fault);
    const key = `${kind} ${peer}`;
    const entry = this.#packets.get(key) ?? { labels: { kind, peer }, count: 0 };
    entry.count += Math.max(0, fault.packets - before);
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
    for (const [id, known] of this.#faults) {
      const { fault, stands, told } = known;
      const labels = labelsOf(fault);
      const active = stands || !told;
      put('bramble_fault_active', active ? 1 : 0, { ...labels });
      if (stands) put('bramble_fault_expires_seconds', fault.expiresInMs / 1_000, { ...labels });
      known.told = true;
      if (active) continue;
      known.scrapesLeft -= 1;
      if (known.scrapesLeft === 0) this.#faults.delete(id);
    }
    for (const { labels, count } of this.#packets.values())
      put('bramble_fault_packets_total', count, { ...labels });
    return [...values.values(), ...this.#effects()];
  }

  /** The combined delay and packet loss of the active faults, per peer. */
  #effects(): FaultValue[] {
    const delays = new Map<string, number>();
    const arrivals = new Map<string, number>();
    for (const { fault, stands } of this.#faults.values()) {
      if (!stands || fault.direction === 'in') continue;
      const { peer } = labelsOf(fault);
      if (fault.kind === 'delay') delays.set(peer, (delays.get(peer) ?? 0) + (fault.delayMs ?? 0) / 1_000);
      const share = fault.kind === 'partition' ? 1 : fault.kind === 'loss' ? (fault.percent ?? 0) / 100 : 0;
      if (share > 0) arrivals.set(peer, (arrivals.get(peer) ?? 1) * (1 - share));
    }
    return [
      ...[...delays].map(([peer, value]) => ({
        name: 'bramble_fault_delay_seconds' as const,
        value,
        labels: { peer },
      })),
      ...[...arrivals].map(([peer, share]) => ({
        name: 'bramble_fault_loss_ratio' as const,
        value: 1 - share,
        labels: { peer },
      })),
    ];
  }
}
