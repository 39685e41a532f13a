/** Remembers the last minute of the link from one peer to the local server. No IO. */

import type { LinkFacts } from '../../problems/facts.ts';
import { Counter, Gauge } from './counter.ts';
import type { StatusMetrics } from './status-metrics.ts';

/** After this long without a datagram, a link counts as cut. A shorter gap may only mean 50 % loss on a quiet link. */
export const PARTITIONED_MS = 2_000;
/** A server counts the datagrams that a cut has cost only after it has ended, up to 8 s later on a quiet link. */
const CUT_REMEMBERED_MS = 12_000;
/** Growth of a counter within this time is one burst. */
export const BURST_MS = 4_000;
/** An idle node's other links may take this long to lose their first datagram. */
const LOSS_LASTED_MS = 12_000;

export class LinkHistory {
  readonly #names: Readonly<Record<'silent' | 'roundTrip' | 'lost' | 'received', string>>;
  readonly #lost = new Counter(60_000);
  readonly #received = new Counter(60_000);
  readonly #roundTripsMs = new Gauge(15_000);
  /** The lowest round trip of each five seconds, which a single late probe does not raise. */
  readonly #sustainedMs = new Gauge(15_000);
  #cutAtMs = -Infinity;

  constructor(peer: string) {
    this.#names = {
      silent: `peer_silent_ms.${peer}`,
      roundTrip: `peer_round_trip_ms.${peer}`,
      lost: `peer_lost.${peer}`,
      received: `peer_received.${peer}`,
    };
  }

  /** `followsOutage`: the server itself was away, so it has missed datagrams. */
  observe(metrics: StatusMetrics, nowMs: number, followsOutage: boolean): void {
    const { silent, roundTrip, lost, received } = this.#names;
    const isCut = (metrics.get(silent) ?? Infinity) >= PARTITIONED_MS;
    if (isCut || followsOutage) this.#cutAtMs = nowMs;
    const counts = nowMs - this.#cutAtMs > CUT_REMEMBERED_MS;
    this.#lost.observe(metrics.get(lost) ?? 0, nowMs, counts);
    this.#received.observe(metrics.get(received) ?? 0, nowMs, counts);
    const roundTripMs = metrics.get(roundTrip);
    if (roundTripMs === null || isCut) return;
    this.#roundTripsMs.observe(roundTripMs, nowMs);
    const lasting = this.#roundTripsMs.values(nowMs - 5_500, 4_000);
    if (lasting.length > 0) this.#sustainedMs.observe(Math.min(...lasting), nowMs);
  }

  #lostShare(sinceMs: number): number {
    const lost = this.#lost.increase(sinceMs);
    return lost === 0 ? 0 : lost / (lost + this.#received.increase(sinceMs));
  }

  /** Adds the memory to the facts of the latest status. */
  facts(link: LinkFacts, nowMs: number): LinkFacts {
    if (link.silentMs >= PARTITIONED_MS) return { ...link, peakRoundTripMs: undefined };
    // The first measurements after an outage may include the outage.
    const lasting = this.#roundTripsMs.values(nowMs - 10_000, 6_000);
    const recent = this.#roundTripsMs.values(nowMs - 15_000);
    const sustained = this.#sustainedMs.values(nowMs - 15_000);
    const wasCut = nowMs - this.#cutAtMs <= CUT_REMEMBERED_MS;
    const recentLoss = this.#lostShare(nowMs - 40_000);
    return {
      ...link,
      wasCut: wasCut || undefined,
      roundTripMs: lasting.length === 0 ? undefined : Math.round(Math.min(...lasting)),
      peakRoundTripMs: recent.length === 0 ? undefined : Math.round(Math.max(...recent)),
      sustainedRoundTripMs: sustained.length === 0 ? undefined : Math.round(Math.max(...sustained)),
      recentLoss: wasCut ? undefined : recentLoss,
      ...(recentLoss > 0 && {
        loss: this.#lost.spanMs(nowMs - 20_000) >= BURST_MS ? this.#lostShare(nowMs - 20_000) : 0,
        minuteLoss: this.#lostShare(nowMs - 60_000),
        hasLossLasted: this.#lost.firstAfter(nowMs - 40_000) <= nowMs - LOSS_LASTED_MS,
      }),
    };
  }
}
