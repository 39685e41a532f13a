// The button presses that solve each playground scene, for both Node and browser tests.

import { currentLeader } from '../../web/playground/scenes/scene.ts';
import type { ClusterState } from '../../web/playground/world/recording.ts';

/**
 * A button label, and the target to select first: a server, a client, a link as `n1 A`, or '' for the whole cluster.
 * `leader` is the current leader. `up`, `down` and `paused` are any server in that state, and `roomy` is any with free
 * disk space.
 */
export type Press = readonly [text: string, on: string];

/** The presses for each task of a scene. The test then waits until the page marks the task as done. */
export const MOVES: { readonly [scene: string]: readonly (readonly Press[])[] } = {
  election: [[['Kill', 'leader']], [], [['Start', 'down']]],
  partition: [[['Isolate', 'leader']], [], [['Write x', 'A']], [['Heal all links', '']]],
  'late-holder': [
    [['Lock', 'A']],
    [['Append', 'A']],
    [['Sleep', 'A']],
    [['Lock', 'B']],
    [
      ['Wake', 'A'],
      ['Append', 'A'],
    ],
  ],
  'lost-reply': [[['Cut leader → A', 'leader A']], [['Write x', 'A']], [['Heal leader → A', 'leader A']]],
  majority: [
    [
      ['Kill', 'up'],
      ['Kill', 'up'],
    ],
    [['Write x', 'A']],
    [['Kill', 'up']],
    [['Write x', 'A']],
    [['Start', 'down']],
  ],
  'full-disk': [
    [['Fill disk', 'leader']],
    [['Append', 'A']],
    [['Fill disk', 'roomy']],
    [['Append', 'A']],
    [['Release', 'A']],
  ],
  'no-fsync': [
    [['Write x', 'A']],
    [['Cut all power', '']],
    [
      ['Start all', ''],
      ['Read x', 'A'],
    ],
  ],
  'two-votes': [[['Start all', '']], []],
  'stale-read': [[['Write x', 'A']], [['Read x', 'B']], [['Resume', 'paused']]],
  'old-token': [
    [['Sleep', 'A']],
    [['Lock', 'B']],
    [['Append', 'B']],
    [
      ['Wake', 'A'],
      ['Append', 'A'],
    ],
  ],
};

/** Resolves a press's placeholders to server names. `pick` chooses among several matches. */
export function resolvePress(
  [text, on]: Press,
  cluster: Pick<ClusterState, 'servers'>,
  pick: (nodes: readonly string[]) => string | undefined,
): Press {
  const fitting = [...cluster.servers]
    .filter(([, { state, isDiskFull }]) => (on === 'roomy' ? !isDiskFull : state === on))
    .map(([node]) => node);
  if (fitting.length > 0) return [text, pick(fitting) as string];
  const leader = currentLeader(cluster)?.node ?? 'nobody';
  return [text.replace('leader', leader), on.replace('leader', leader)];
}
