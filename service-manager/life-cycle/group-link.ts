/**
 * The connection between a primary and one of its dependents on the same node. It needs no cluster, and ends when
 * either process does. service/local-links.ts has it on a Unix socket, and the simulator in memory.
 */

import { spellingOf } from '../records/groups.ts';
import type { Site } from './resource.ts';

/** Why a dependent stops, as a reason of machine.ts. */
export const DISMISSALS = ['primary', 'primary-moves', 'forced'] as const;
export type Dismissal = (typeof DISMISSALS)[number];

export type LinkMessage =
  /** The primary is up, for at most the rest of its lease. It repeats this at each renewal. */
  | { readonly type: 'up'; readonly remainingMs: number }
  | { readonly type: 'stop'; readonly reason: Dismissal }
  /** The dependent's responses to that. After `unsaved`, it keeps its lock, and restarts once the primary is up. */
  | { readonly type: 'stopped' | 'unsaved' };

export interface Link {
  listen(onMessage: (message: LinkMessage) => void, onClose: () => void): void;
  send(message: LinkMessage): void;
  close(): void;
}

export interface LocalLinks {
  /** Accepts links until `signal` is aborted. Resolves to false if another process has the address. */
  listen(address: string, signal: AbortSignal, onLink: (link: Link) => void): Promise<boolean>;
  /** Resolves to null unless the primary listens. */
  connect(address: string): Promise<Link | null>;
}

/** One machine may run several nodes or clusters. A rescue cannot know its cluster's id. */
export const linkAddress = ({ client, node }: Site, service: string, isRescued: boolean): string =>
  JSON.stringify([isRescued ? null : client.outerTokens.clusterId, node, spellingOf(service)]);
