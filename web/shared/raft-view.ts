// What raft-diagram.ts draws. The playground fills it from its simulator, the console from what real servers have
// recorded. Times are milliseconds on one clock.

import type { Point } from '../console/ring.ts';

export type MessageKind = 'heartbeat' | 'hello' | 'vote' | 'entries' | 'client' | 'snapshot';

/** A datagram on its way. */
export interface Flight {
  readonly from: string;
  readonly to: string;
  readonly at: number;
  /** When it arrives. For a lost one: when it would have. */
  readonly until: number;
  readonly isLost: boolean;
  readonly kind: MessageKind;
  /** True for an answer. */
  readonly isReply: boolean;
  readonly words: string;
}

export interface PicturedServer {
  /** `silent`: it does not answer, for an unknown reason. `unknown`: there is no record of it. */
  readonly state: 'down' | 'starting' | 'up' | 'paused' | 'silent' | 'unknown';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';
  readonly term: number;
  /** The node that this server takes for the leader of its term; '' if it knows none. */
  readonly leader: string;
  /** The node that has this server's vote in this term; '' if none has. */
  readonly votedFor: string;
  /** When the election timer was last set, and when it rings. Both are 0 for a leader, and absent if unknown. */
  readonly timerFrom?: number;
  readonly timerUntil?: number;
  readonly isDiskFull?: boolean;
}

export interface PicturedClient {
  readonly isAsleep: boolean;
  readonly held: { readonly lock: string; readonly token: number; readonly isHeld: boolean } | null;
  readonly asks: readonly string[];
}

interface PicturedLock {
  readonly lock: string;
  readonly holders: readonly { readonly token: number }[];
}

/** The cluster at one moment. */
export interface Pictured {
  readonly at: number;
  readonly servers: ReadonlyMap<string, PicturedServer>;
  readonly clients: ReadonlyMap<string, PicturedClient>;
  readonly locks: { readonly locks: readonly PicturedLock[] } | null;
  /** The directions in which links are cut, each as `n1>n2`. */
  readonly cuts: ReadonlySet<string>;
}

export type Chosen =
  | { readonly type: 'host'; readonly name: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string };

export interface Placed {
  readonly name: string;
  readonly isClient: boolean;
  readonly center: Point;
  readonly radius: number;
}

export const SERVER_RADIUS = 43;

/** The way from one circle's edge to another's, moved to the right by `aside` as seen by what travels on it. */
export function wayFrom(from: Placed, to: Placed, aside: number): readonly [Point, Point] {
  const [dx, dy] = [to.center.x - from.center.x, to.center.y - from.center.y];
  const length = Math.hypot(dx, dy) || 1;
  const [ax, ay] = [dx / length, dy / length];
  const at = (distance: number): Point => ({
    x: from.center.x + ax * distance - ay * aside,
    y: from.center.y + ay * distance + ax * aside,
  });
  return [at(from.radius), at(length - to.radius)];
}
