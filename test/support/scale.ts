// The size of a heavy test, which BRAMBLE_TEST_SCALE selects.

/** BRAMBLE_TEST_SCALE=search asks for far more takeovers, seeds and minutes than the verification of a release needs. */
export const isSearch = process.env.BRAMBLE_TEST_SCALE === 'search';

/** The runner sets BRAMBLE_TEST_SCALE=full for `.soak.ts` files. */
export const isFullScale = isSearch || process.env.BRAMBLE_TEST_SCALE === 'full';

/** Returns how many rounds, seeds or operations a heavy test makes: all at full scale, and otherwise a tenth. */
export function scale(full: number): number {
  return isFullScale ? full : Math.max(1, Math.floor(full / 10));
}
