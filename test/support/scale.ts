/**
 * Returns how many rounds, seeds or operations a heavy test makes: a tenth of `full`, or all with
 * BRAMBLE_TEST_SCALE=full. The runner sets that for `.soak.ts` and `.weekly.ts` files.
 */
export function scale(full: number): number {
  return process.env.BRAMBLE_TEST_SCALE === 'full' ? full : Math.max(1, Math.floor(full / 10));
}
