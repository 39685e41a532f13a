/**
 * Asks the node's own server over UDP, with an observer's rights, for its status and, while it leads, for its locks
 * and their holders. These requests write nothing to any disk. A server that does not answer is a fact to report,
 * not an error.
 */

import { type Client, connect, type LockIncident, RefusedError, type ServerStatus } from 'bramble';
import { nodeClock } from '../../core/cli/index.ts';
import type { IncidentView, LockView } from '../api.ts';
import { lockViews } from './lock-views.ts';
import { Numbers, RecentNumbers } from './numbers.ts';

/** A server on the same machine that takes longer has stopped, or is as good as stopped. */
const ANSWER_MS_MAX = 1_000;
/** The most locks that a ClusterView shows. */
const LOCKS_MAX = 100;
/** Losses and rates are measured over this time. */
const RECENT_MS = 5_000;
/** The agent reports so many incidents with locks. Other agents ask for its report every second. */
const INCIDENTS_MAX = 20;
const INCIDENT_MS_MAX = 10_000;

export class OwnServer {
  readonly address: string;
  readonly client: Client;
  readonly recent = new RecentNumbers(RECENT_MS);
  /** The server's latest status; null if it never answered. */
  status: ServerStatus | null = null;
  /** Whether the server answered the latest request. */
  answers = false;
  /** Null unless the server leads. */
  locks: readonly LockView[] | null = null;
  /** Null if the server is of an earlier release. */
  incidents: readonly IncidentView[] | null = [];
  /** How often the server had counted incidents when the agent last asked for them. */
  #incidentsCounted = 0;
  #heardAt: number | null = null;

  constructor(address: string, client: Client) {
    this.address = address;
    this.client = client;
  }

  get heardMsAgo(): number | null {
    return this.#heardAt === null ? null : nodeClock.now() - this.#heardAt;
  }

  /** Call this when the server was stopped or killed on purpose: the view then shows its silence at once. */
  silenced(): void {
    this.answers = false;
    this.locks = null;
  }

  async poll(): Promise<void> {
    try {
      // Both requests go out at once. If the server stopped between them, the agent would wait for two timeouts.
      const early = this.locks === null ? null : this.#askLocks();
      const { servers } = await this.client.status();
      const status = servers[0]?.status ?? null;
      if (status === null) throw new Error(servers[0]?.problem ?? 'no answer');
      this.#heardAt = nodeClock.now();
      this.recent.add(status, this.#heardAt);
      const locks = status.leader === status.node ? await (early ?? this.#askLocks()) : null;
      await this.#askIncidents(status);
      this.status = status;
      this.locks = locks;
      this.answers = true;
    } catch {
      // Whatever the reason, the view shows how long the server has not answered.
      this.silenced();
    }
  }

  async #askLocks(): Promise<readonly LockView[] | null> {
    // The server may have lost its leadership meanwhile. The new leader's agent then reports the locks.
    const locks = await this.client.locks.list(LOCKS_MAX).catch(() => null);
    return locks === null ? null : lockViews(locks.slice(0, LOCKS_MAX));
  }

  /** Asks for incidents if the server has counted more since the last time. */
  async #askIncidents(status: ServerStatus): Promise<void> {
    const numbers = new Numbers(status);
    const counted = (numbers.get('grant.expired') ?? 0) + (numbers.get('append.refused') ?? 0);
    // A server that has started again counts from 0, and remembers no incident.
    if (counted < this.#incidentsCounted) this.incidents = [];
    if (counted === this.#incidentsCounted) return;
    try {
      const known = this.incidents ?? [];
      const more = await this.client.locks.incidents(known.at(-1)?.number ?? 0);
      // What happened before the agent could look is no news.
      const recent = more.filter(({ msAgo }) => msAgo < INCIDENT_MS_MAX);
      this.incidents = [...known, ...recent.map(incidentView)].slice(-INCIDENTS_MAX);
    } catch (error) {
      if (!(error instanceof RefusedError)) return;
      this.incidents = null;
    }
    this.#incidentsCounted = counted;
  }

  close(): Promise<void> {
    return this.client.close();
  }
}

export async function openOwnServer(options: {
  readonly address: string;
  /** Null: insecure. */
  readonly keyFile: string | null;
}): Promise<OwnServer> {
  const { address, keyFile } = options;
  const security = keyFile === null ? { insecure: true } : { keyFile, observer: true };
  const client = await connect({ servers: [address], timeoutMs: ANSWER_MS_MAX, ...security });
  return new OwnServer(address, client);
}

function incidentView({ number, type, lock, token, client, current }: LockIncident): IncidentView {
  return {
    number,
    type,
    lock,
    token,
    ...(client === undefined ? {} : { client }),
    currentToken: current?.token ?? null,
    ...(current?.client === undefined ? {} : { currentClient: current.client }),
  };
}
