// The seeds that select each scenario, as a first seed and a stride.

export const RARE_OPERATIONS = { first: 1, step: 8 };
export const UNAPPLIED_ENTRIES = { first: 4, step: 8 };
export const STUCK_ENTRIES = { first: 8, step: 8 };
export const BROKEN_FETCH = { first: 2, step: 8 };
export const POWER_CUT = { first: 3, step: 8 };
export const WATCHER = { first: 4, step: 4 };
export const UPGRADE = { first: 5, step: 8 };
export const LAST_SERVER = { first: 6, step: 8 };
export const MANY_LOCKS = { first: 6, step: 8 };
export const SHARED_CLIENT = { first: 7, step: 8 };
export const EARLY_CHANGE = { first: 7, step: 8 };
export const SUSPENDED_CLIENT = { first: 9, step: 9 };
export const LOST_RELEASES = { first: 11, step: 11 };
export const DENIAL = { first: 13, step: 13 };
export const LONG = { first: 35, step: 35 };
export const TEN_MINUTES = { first: 105, step: 105 };
