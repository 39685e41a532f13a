// Detects that a standby has waited for the lost holder before it took over. schedule.ts judges such waits.

import { parseDuration } from '../../../host/parsing/durations.ts';
import { STOP_FLAGS } from '../../../service-manager/service/service-flags.ts';
import type { TestNode } from '../../support/nodes/bed.ts';
import { bed } from './cluster.ts';

export const HOLDER_WAIT_MS = parseDuration(STOP_FLAGS.find(({ name }) => name === 'holder-wait')!.default!)!;

/** Resolves to whether one of the new holders has waited in vain for the former one. */
export async function hasWaitedSince(timeMs: number, holders: readonly TestNode[]): Promise<boolean> {
  const journal = `journalctl --unit='bramble-*@*' --since=@${Math.floor(timeMs / 1_000)} --output=cat`;
  const logs = await Promise.all([...new Set(holders)].map((node) => bed.on(node, journal)));
  return logs.some((log) => log.includes('has not returned'));
}
