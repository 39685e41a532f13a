/**
 * Estimates how long a restart takes to replay a command, so that the server can take a snapshot in time. Counting
 * entries would not do: one may hold 128 writes, or end thousands of grants.
 */

import type { Command, Effects } from './commands.ts';

/** Reading, verifying and decoding an entry, in units of one small change of the state. */
const ENTRY_COST = 2;
const BYTES_PER_UNIT = 256;

export function replayCostOf(command: Command, { kvChanges, files, granted, ended }: Effects): number {
  let cost = ENTRY_COST + granted.length + ended.length;
  for (const { value } of kvChanges) cost += 1 + (value?.length ?? 0) / BYTES_PER_UNIT;
  for (const effect of files)
    cost += 1 + (effect.type === 'append' ? effect.data.length / BYTES_PER_UNIT : 0);
  if (command.type !== 'request') return cost;
  let { operation } = command;
  while ('operation' in operation) operation = operation.operation;
  if (operation !== command.operation) cost += ENTRY_COST;
  // The steps of a transaction are checked even if it is then refused.
  return operation.type === 'batch' ? Math.max(cost, ENTRY_COST + operation.writes.length) : cost;
}
