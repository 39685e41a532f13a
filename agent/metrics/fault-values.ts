/**
 * Fault metrics. They depend only on the faults and the time, so every scraper sees the same values. An ended fault is
 * exported as 0 for a while, so that Prometheus records its end instead of a gap.
 */

import type { FaultView } from '../api.ts';
import { type ListedFaults, requestedFaults, requestIdOf } from '../faults/as-requested.ts';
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
/** The parts of a fault start and end at slightly different times, so it counts as incomplete only after this long. */
const INCOMPLETE_AFTER_MS = 5_000;
const STATES = { ended: 0, active: 1, incomplete: 2 } as const;

interface TrackedFault {
  readonly fault: FaultView;
  /** The requested fault that this one is a part of, or else the same fault. */
  readonly whole: FaultView;
  /** Since when `whole` has lacked its full effect, or null if it has it. */
  readonly incompleteSince: number | null;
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

export function labelsOf({ kind, peer, clients, direction, hand }: FaultView): Labels {
  const isNetwork = hand === 'tc' || hand === 'nft' || hand === 'transport';
  const otherEnd = clients ? 'clients' : (peer ?? 'all');
  return { kind, peer: isNetwork ? otherEnd : 'none', direction, hand };
}

/** The share of the datagrams that a fault drops. */
function lossOf({ kind, percent = 0 }: FaultView): number {
  return kind === 'partition' ? 1 : kind === 'loss' ? percent / 100 : 0;
}

function putRequested(put: Put, { whole, incompleteSince, endsAt }: TrackedFault, nowMs: number): void {
  const { kind, hand, direction, peer } = labelsOf(whole);
  const [one, other] = whole.split?.sides ?? [[whole.node], [peer]];
  const link = { target: one.join(', '), peer: other.join(', '), direction };
  const isIncomplete = incompleteSince !== null && nowMs - incompleteSince >= INCOMPLETE_AFTER_MS;
  const listedState = isIncomplete ? STATES.incomplete : STATES.active;
  const endedState = nowMs < (endsAt ?? 0) ? STATES.active : STATES.ended;
  put('bramble_fault_requested_state', endsAt === null ? listedState : endedState, { kind, ...link, hand });
  if (endsAt !== null) return;
  if (kind === 'delay') put('bramble_fault_requested_delay_seconds', (whole.delayMs ?? 0) / 1_000, link);
  if (lossOf(whole) > 0) put('bramble_fault_requested_loss_ratio', lossOf(whole), link);
}

export class FaultValues {
  readonly #faults = new Map<string, TrackedFault>();
  /** Total datagrams affected by faults, by kind and peer. */
  readonly #packets = new Map<string, { readonly labels: Pick<Labels, 'kind' | 'peer'>; count: number }>();

  /** Records this node's faults that are active at `nowMs` on a monotonic clock. `view` has their other parts. */
  observe(
    activeFaults: readonly FaultView[],
    nowMs: number,
    view = (): ListedFaults => ({ faults: [] }),
  ): void {
    const ids = new Set(activeFaults.map(({ id }) => id));
    for (const [id, tracked] of this.#faults) {
      if (ids.has(id)) continue;
      tracked.endsAt ??= Math.max(nowMs, tracked.heldUntil);
      if (nowMs > tracked.endsAt + ENDED_RETENTION_MS) this.#faults.delete(id);
    }
    if (activeFaults.length === 0) return;
    const cluster = view();
    const elsewhere = cluster.faults.filter(({ node }) => node !== activeFaults[0]?.node);
    const wholes = new Map(
      requestedFaults({ ...cluster, faults: [...activeFaults, ...elsewhere] }).map((whole) => [
        whole.id,
        whole,
      ]),
    );
    for (const fault of activeFaults) {
      const tracked = this.#faults.get(fault.id);
      this.#count(fault, tracked?.fault.packets ?? 0);
      const heldUntil = tracked?.heldUntil ?? nowMs + (fault.expiresInMs < ACTIVE_MS_MIN ? ACTIVE_MS_MIN : 0);
      const whole = wholes.get(fault.id) ?? wholes.get(requestIdOf(fault)) ?? fault;
      const isComplete = whole.idle === undefined && whole.failedParts === undefined;
      const incompleteSince = isComplete ? null : (tracked?.incompleteSince ?? nowMs);
      this.#faults.set(fault.id, { fault, whole, incompleteSince, heldUntil, endsAt: null });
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
    for (const tracked of this.#faults.values()) {
      putRequested(put, tracked, nowMs);
      const { fault, endsAt } = tracked;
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
        const share = lossOf(fault);
        if (share > 0) deliveryRatios.set(peer, (deliveryRatios.get(peer) ?? 1) * (1 - share));
      }
    }
    for (const [peer, seconds] of delays) put('bramble_fault_delay_seconds', seconds, { peer });
    for (const [peer, share] of deliveryRatios) put('bramble_fault_loss_ratio', 1 - share, { peer });
  }
}
