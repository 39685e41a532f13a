/** Records the members' addresses in a file. On a node that `bramble init` or `join` has set up, systemd watches it. */

import type { Logger } from 'bramble';
import { replaceFile } from '../../core/node/durable-files.ts';
import type { LocalServer } from './local-server.ts';

const INTERVAL_MS = 1_000;
/**
 * systemd ignores a write while the unit that it has triggered is still exiting. That unit restarts the agent, so the
 * agent's first write often comes at that moment. Each write is therefore repeated once, after this many intervals.
 */
const REPEAT_AFTER_INTERVALS = 10;

/** Writes the file at the start, and after each membership change. */
export function recordMembers(path: string, server: Pick<LocalServer, 'status'>, logger: Logger): void {
  let written = '';
  let unchangedIntervals = 0;
  let hasWarned = false;
  setInterval(() => {
    const { status } = server;
    // A server without a leader, or one that is still joining, may have an outdated list.
    if (status?.leader == null || !status.members.some(({ id }) => id === status.node)) return;
    const members = status.members.toSorted((a, b) => (a.id < b.id ? -1 : 1));
    const text = members.map(({ address }) => `${address}\n`).join('');
    unchangedIntervals = text === written ? unchangedIntervals + 1 : 0;
    if (text === written && unchangedIntervals !== REPEAT_AFTER_INTERVALS) return;
    try {
      replaceFile(path, text);
      written = text;
    } catch (error) {
      if (!hasWarned) logger.log('warn', `Cannot record the members: ${(error as Error).message}`);
      hasWarned = true;
    }
  }, INTERVAL_MS).unref();
}
