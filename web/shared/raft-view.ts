// The input of raft-diagram.ts. The playground derives it from the simulator, and the console from the traces of real
// servers. Times are milliseconds on one clock.

import type { Point } from '../console/diagram/ring.ts';

export type MessageKind = 'heartbeat' | 'hello' | 'vote' | 'entries' | 'client' | 'snapshot';

/** A datagram in flight. */
export interface Flight {
  readonly from: string;
  readonly to: string;
  readonly at: number;
  /** The arrival time. For a lost datagram, when it would have arrived. */
  readonly until: number;
  readonly isLost: boolean;
  readonly kind: MessageKind;
  readonly isReply: boolean;
  readonly text: string;
}

export interface DiagramServer {
  /** `silent`: unresponsive for an unknown reason. `unknown`: there is no trace. */
  readonly state: 'down' | 'starting' | 'up' | 'paused' | 'silent' | 'unknown';
  readonly role: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner';
  readonly term: number;
  /** The current term's leader as known to this server, or ''. */
  readonly leader: string;
  /** The node that this server voted for in this term, or ''. */
  readonly votedFor: string;
  /** When the election timer was last reset, and when it fires. Both are 0 for a leader, and absent if unknown. */
  readonly timerFrom?: number;
  readonly timerUntil?: number;
  readonly isDiskFull?: boolean;
}

export interface DiagramClient {
  readonly isAsleep: boolean;
  readonly held: { readonly lock: string; readonly token: number; readonly isHeld: boolean } | null;
  readonly pending: readonly string[];
}

interface DiagramLock {
  readonly lock: string;
  readonly holders: readonly { readonly token: number }[];
}

/** The cluster at one moment. */
export interface DiagramState {
  readonly at: number;
  readonly servers: ReadonlyMap<string, DiagramServer>;
  readonly clients: ReadonlyMap<string, DiagramClient>;
  readonly locks: { readonly locks: readonly DiagramLock[] } | null;
  /** The directions in which links are cut, each as `n1>n2`. */
  readonly cuts: ReadonlySet<string>;
}

export type Selection =
  | { readonly type: 'host'; readonly name: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string };

export interface HostPosition {
  readonly name: string;
  readonly isClient: boolean;
  readonly center: Point;
  readonly radius: number;
}

export const SERVER_RADIUS = 43;

/** The segment between two circles' edges, shifted by `offset` to the right of the direction of travel. */
export function linkSegment(from: HostPosition, to: HostPosition, offset: number): readonly [Point, Point] {
  const [dx, dy] = [to.center.x - from.center.x, to.center.y - from.center.y];
  const length = Math.hypot(dx, dy) || 1;
  const [ax, ay] = [dx / length, dy / length];
  const at = (distance: number): Point => ({
    x: from.center.x + ax * distance - ay * offset,
    y: from.center.y + ay * distance + ax * offset,
  });
  return [at(from.radius), at(length - to.radius)];
}
