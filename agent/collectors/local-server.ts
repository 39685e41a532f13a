/**
 * Polls the local server over UDP, with observer rights, for its status and, while it is the leader, for its locks.
 * These requests cause no disk writes. An unresponsive server is reported as a state, not as an error.
 */

import { type Client, connect, type LockIncident, type ServerStatus } from 'bramble';
import { nodeClock } from '../../core/node/clock.ts';
import type { IncidentView, LockView } from '../api.ts';
import { lockViews } from './lock-views.ts';
import { MetricsWindow, StatusMetrics } from './status-metrics.ts';
import { TokenAges } from './token-ages.ts';

/** A local server that takes longer to respond is effectively down. */
const RESPONSE_TIMEOUT_MS = 1_000;
/** The timeout of requests to the leader. It is long enough for an election. */
const CLUSTER_TIMEOUT_MS = 2_000;
/** The most locks that a ClusterView shows. */
const LOCKS_MAX = 100;
/** The window for packet loss and rates. */
const METRICS_WINDOW_MS = 5_000;
/** Limits the lock incidents in a report, which other agents fetch every second. */
const INCIDENTS_MAX = 20;
const INCIDENT_AGE_MS_MAX = 10_000;

type Security = { readonly insecure: true } | { readonly keyFile: string; readonly observer: true };

export class LocalServer {
  readonly address: string;
  client: Client;
  readonly recent = new MetricsWindow(METRICS_WINDOW_MS);
  readonly tokenAges = new TokenAges();
  /** The server's latest status, or null if it has never responded. */
  status: ServerStatus | null = null;
  /** Whether the server responded to the latest poll. */
  isResponsive = false;
  /** Null unless the server is the leader. */
  locks: readonly LockView[] | null = null;
  incidents: readonly IncidentView[] = [];
  /** The server's incident count at the time of the last fetch. */
  #incidentCountAtFetch = 0;
  /** How often the agent has paused or killed the server. Each time outdates the polls in flight. */
  #stopCount = 0;
  #lastResponseAt: number | null = null;
  /** The server whose response caused a reconnect at the previous poll. */
  #reconnectedFor: string | null = null;
  readonly #security: Security;
  #clusterClient: Promise<Client> | null = null;

  constructor(address: string, client: Client, security: Security = { insecure: true }) {
    this.address = address;
    this.client = client;
    this.#security = security;
  }

  /** A client that follows the leader, even while the local server is down. It is created on first use. */
  clusterClient(members: readonly string[]): Promise<Client> {
    const servers = [...new Set([this.address, ...members])];
    this.#clusterClient ??= connect({ servers, timeoutMs: CLUSTER_TIMEOUT_MS, ...this.#security }).catch(
      (error: unknown) => {
        this.#clusterClient = null;
        throw error;
      },
    );
    return this.#clusterClient;
  }

  get heardMsAgo(): number | null {
    return this.#lastResponseAt === null ? null : nodeClock.now() - this.#lastResponseAt;
  }

  /** Call this after pausing or killing the server, so that the view shows it as unresponsive immediately. */
  markUnresponsive(): void {
    this.#stopCount += 1;
    this.#showUnresponsive();
  }

  #showUnresponsive(): void {
    this.isResponsive = false;
    this.locks = null;
  }

  async poll(): Promise<void> {
    const stopCount = this.#stopCount;
    try {
      // Send both requests concurrently, so that a stopped server costs one timeout instead of two.
      const pendingLocks = this.locks === null ? null : this.#fetchLocks();
      const { servers } = await this.client.status();
      const status = servers[0]?.status ?? null;
      if (status === null) throw new Error(servers[0]?.problem ?? 'no response');
      if (await this.#reconnectIfOtherServer(status)) throw new Error('another server has the address');
      this.#lastResponseAt = nodeClock.now();
      this.recent.add(status, this.#lastResponseAt);
      const tokensIssued = this.recent.latest.get('tokens_issued');
      // A server without a leader may be behind.
      if (tokensIssued !== null && status.leader !== null)
        this.tokenAges.observe(tokensIssued, this.#lastResponseAt);
      const locks = status.leader === status.node ? await (pendingLocks ?? this.#fetchLocks()) : null;
      await this.#fetchIncidents(status);
      if (stopCount !== this.#stopCount) return;
      this.status = status;
      this.locks = locks;
      this.isResponsive = true;
    } catch {
      // Whatever the cause, the view shows the time since the last response.
      this.#showUnresponsive();
    }
  }

  /**
   * Restarted containers may swap addresses. The client resolves a name again only after a timeout, so a response from
   * another server needs a new client. If that client reaches the same server, the name does refer to it.
   */
  async #reconnectIfOtherServer({ node }: ServerStatus): Promise<boolean> {
    const isExpected = this.status === null || node === this.status.node || node === this.#reconnectedFor;
    this.#reconnectedFor = null;
    if (isExpected) return false;
    const previous = this.client;
    this.client = await connectLocal(this.address, this.#security);
    this.#reconnectedFor = node;
    await previous.close();
    return true;
  }

  async #fetchLocks(): Promise<readonly LockView[] | null> {
    // The server may have lost its leadership meanwhile. The new leader's agent then reports the locks.
    const locks = await this.client.locks.list(LOCKS_MAX).catch(() => null);
    return locks === null ? null : lockViews(locks.slice(0, LOCKS_MAX));
  }

  /** Fetches new incidents if the server's count has changed. */
  async #fetchIncidents(status: ServerStatus): Promise<void> {
    const metrics = StatusMetrics.of(status);
    const incidentCount = (metrics.get('grant.expired') ?? 0) + (metrics.get('append.refused') ?? 0);
    // A restarted server counts from 0 and has no incidents.
    if (incidentCount < this.#incidentCountAtFetch) this.incidents = [];
    if (incidentCount === this.#incidentCountAtFetch) return;
    try {
      const previous = this.incidents;
      const fetched = await this.client.locks.incidents(previous.at(-1)?.number ?? 0);
      // Skip old incidents, such as those from before the agent started.
      const recent = fetched.filter(({ msAgo }) => msAgo < INCIDENT_AGE_MS_MAX);
      this.incidents = [...previous, ...recent.map(incidentView)].slice(-INCIDENTS_MAX);
    } catch {
      // The next poll retries.
      return;
    }
    this.#incidentCountAtFetch = incidentCount;
  }

  async close(): Promise<void> {
    await Promise.all([
      this.client.close(),
      this.#clusterClient?.then(
        (client) => client.close(),
        () => {},
      ),
    ]);
  }
}

export async function openLocalServer(options: {
  readonly address: string;
  /** Null in insecure mode. */
  readonly keyFile: string | null;
}): Promise<LocalServer> {
  const { address, keyFile } = options;
  const security: Security = keyFile === null ? { insecure: true } : { keyFile, observer: true };
  return new LocalServer(address, await connectLocal(address, security), security);
}

function connectLocal(address: string, security: Security): Promise<Client> {
  return connect({ servers: [address], timeoutMs: RESPONSE_TIMEOUT_MS, ...security });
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
