// How often the pages poll, and when their data is outdated.

/** Data is outdated once its refresh is this late. */
export const STALE_AFTER_MS = 3_000;

/** While requests are slow, the pause is this many times their duration, which bounds the load of an open page. */
const PAUSE_FACTOR = 4;
const PAUSE_MS_MAX = 30_000;

/** The shorter of the last two requests counts, because a single one may have spanned an outage. */
export const pauseAfter = (intervalMs: number, durationMs: number, previousMs: number): number =>
  Math.max(intervalMs, Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * Math.min(durationMs, previousMs)));
