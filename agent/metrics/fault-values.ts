/**
 * Fault metrics. They depend only on the faults and the time, so every scraper sees the same values. An ended fault is
 * exported as 0 for a while, so that Prometheus records its end instead of a gap.
 */

import type { FaultView } from '../api.ts';
import type { MetricName } from './table.ts';

export interface FaultValue {
  readonly name: MetricName;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

/** A fault with a shorter TTL is exported as active for this long, so that a scrape every five seconds cannot miss it. */
const ACTIVE_MS_MIN = 6_000;
/** How long an ended fault is exported as 0: two such scrapes. */
const ENDED_RETENTION_MS = 11_000;

interface TrackedFault {
  readonly fault: FaultView;
  /** The earliest time at which the fault may be exported as ended. */
  readonly heldUntil: number;
  /** When the fault stops being exported as active. Null while it is listed. */
  endsAt: number | null;
}

/** The values of the label `peer` towards which a fault is in effect. */
function affectedPeers(fault: FaultView): readonly string[] {
  return fault.idle === undefined ? [labelsOf(fault).peer] : (fault.affects ?? []);
}

type Put = (name: MetricName, value: number, labels: FaultValue['labels']) => void;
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
      if (ids.has(id)) continue;
      tracked.endsAt ??= Math.max(nowMs, tracked.heldUntil);
      if (nowMs > tracked.endsAt + ENDED_RETENTION_MS) this.#faults.delete(id);
    }
    for (const fault of activeFaults) {
      const tracked = this.#faults.get(fault.id);
      this.#count(fault, tracked?.fault.packets ?? 0);
      const heldUntil = tracked?.heldUntil ?? nowMs + (fault.expiresInMs < ACTIVE_MS_MIN ? ACTIVE_MS_MIN : 0);
      this.#faults.set(fault.id, { fault, heldUntil, endsAt: null });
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
  scrape(nowMs: number): FaultValue[] {
    const values = new Map<string, FaultValue>();
    const put: Put = (name, value, labels) => {
      const key = JSON.stringify([name, labels]);
      // If an active and an ended fault have the same labels, the active one wins.
      values.set(key, { name, labels, value: Math.max(value, values.get(key)?.value ?? value) });
    };
    for (const { fault, endsAt } of this.#faults.values()) {
      const labels = labelsOf(fault);
      put('bramble_fault_active', 0, labels);
      if (endsAt === null || nowMs < endsAt)
        for (const peer of affectedPeers(fault)) put('bramble_fault_active', 1, { ...labels, peer });
      if (endsAt === null) put('bramble_fault_expires_seconds', fault.expiresInMs / 1_000, labels);
    }
    for (const { labels, count } of this.#packets.values())
      put('bramble_fault_packets_total', count, { ...labels });
    this.#putEffects(put);
    return [...values.values()];
  }

  /** The combined delay and packet loss of the active faults, per peer. */
  #putEffects(put: Put): void {
    const delays = new Map<string, number>();
    const deliveryRatios = new Map<string, number>();
    for (const { fault, endsAt } of this.#faults.values()) {
      if (endsAt !== null || fault.direction === 'in') continue;
      for (const peer of affectedPeers(fault)) {
        if (fault.kind === 'delay') delays.set(peer, (delays.get(peer) ?? 0) + (fault.delayMs ?? 0) / 1_000);
        const share = fault.kind === 'partition' ? 1 : fault.kind === 'loss' ? (fault.percent ?? 0) / 100 : 0;
        if (share > 0) deliveryRatios.set(peer, (deliveryRatios.get(peer) ?? 1) * (1 - share));
      }
    }
    for (const [peer, seconds] of delays) put('bramble_fault_delay_seconds', seconds, { peer });
    for (const [peer, share] of deliveryRatios) put('bramble_fault_loss_ratio', 1 - share, { peer });
  }
}
