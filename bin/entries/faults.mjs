// The entry `bramble/faults`: the table of fault kinds.

import entries from './load.cjs';

export const {
  FAULT_KINDS,
  NETEM_OPTIONS,
  PARAMETER_RANGES,
  RATE_QUEUE_MS,
  REORDER_DELAY_MS,
  kindsWhere,
  valuesOf,
} = entries.faults;
