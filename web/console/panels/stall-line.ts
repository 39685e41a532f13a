// Describes the write stall in progress, or else that of the last fault.

import { type ScenarioView, STALL_MS_MIN } from '../../../agent/api.ts';
import { formatDuration, formatSpan } from '../format.ts';
import type { Frame } from '../frame.ts';
import { leaderlessForMs } from '../history.ts';
import { effectiveLeader } from './server-state.ts';

export function describeStall(
  { stalledForMs, recoveredAfterMs }: ScenarioView,
  { view, history, nowMs }: Frame,
): { readonly text: string; readonly isOngoing: boolean } {
  if (stalledForMs === undefined && effectiveLeader(view) !== null) {
    if (recoveredAfterMs === null) return { text: '', isOngoing: false };
    // The event list shows the same measurement, rounded and with the same threshold.
    const isStall = Math.round(recoveredAfterMs) > STALL_MS_MIN;
    const outcome = isStall ? `stalled for ${formatDuration(recoveredAfterMs)}` : 'continued';
    return { text: `At the last fault, writes ${outcome}.`, isOngoing: false };
  }
  // Only the lab's clients measure a stall in progress, and only after its first second.
  const ms = stalledForMs ?? leaderlessForMs(history, nowMs);
  return {
    text: ms === null ? 'Writes are stalled.' : `Writes are stalled, for ${formatSpan(ms)} so far.`,
    isOngoing: true,
  };
}
