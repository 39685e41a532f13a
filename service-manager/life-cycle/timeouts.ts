/** The times of the life cycle that depend on each other. */

/** How often a standby checks that it is still ready. */
export const READY_POLL_MS = 5_000;
