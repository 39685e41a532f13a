// The order and timing of the takeover tests' faults, and the verdict on the waits that they cause. No IO.
//
// A standby that has stalled must assume an outage, so it waits for the lost holder before it takes over. That
// happens now and then on a busy test machine, but a kind of fault that always causes the wait is a bug.

import assert from 'node:assert/strict';
import type { Prng } from '#core/base/prng.ts';

export interface Takeover {
  readonly fault: string;
  /** Shifts the fault against the saves and the renewals of the lease. */
  readonly delayMs: number;
  /** How long the fault lasts once the successor runs. With 0, the former holder returns while that one starts up. */
  readonly lingerMs: number;
}

/** Each kind of fault occurs once before any occurs again. */
export function drawTakeovers(random: Prng, faults: readonly string[], count: number): Takeover[] {
  const left: string[] = [];
  return Array.from({ length: count }, () => {
    if (left.length === 0) left.push(...faults);
    return {
      fault: left.splice(random.between(0, left.length), 1)[0]!,
      delayMs: random.between(0, 3_000),
      lingerMs: random.chance(0.5) ? 0 : random.between(0, 6_000),
    };
  });
}

/** `run` resolves to whether a standby has waited. Resolves to the faults after which one has, unless they are too many. */
export async function runTakeovers(
  takeovers: readonly Takeover[],
  run: (takeover: Takeover) => Promise<boolean>,
): Promise<string[]> {
  const waits: string[] = [];
  const prompt = new Set<string>();
  for (const takeover of takeovers) {
    if (await run(takeover)) waits.push(takeover.fault);
    else prompt.add(takeover.fault);
  }
  // A short run has a kind only once, and it takes a second try to distinguish a stall from a bug.
  for (const takeover of takeovers) {
    if (prompt.has(takeover.fault)) continue;
    assert(!(await run(takeover)), `standbys waited for the last holder after every ${takeover.fault}`);
    prompt.add(takeover.fault);
  }
  assert(waits.length <= Math.ceil(takeovers.length / 10), `standbys waited too often, after: ${waits}`);
  return waits;
}
