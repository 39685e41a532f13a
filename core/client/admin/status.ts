/** Queries each server's status, and merges the responses into one view of the cluster. */

import { lateUseError, UnreachableError } from '../../base/errors.ts';
import { STATUS_GRACE_MS } from '../../base/limits.ts';
import { type OtherServer, relationOf, traitsOf } from '../../base/other-cluster.ts';
import type { Timer } from '../../base/ports.ts';
import { isNumeric } from '../../transport/address.ts';
import type { Address } from '../../transport/interface.ts';
import type { MemberStatus, RequestBody, ResponseBody, ServerStatus } from '../../wire/client-messages.ts';
import { CHECK_OPTIONS } from '../options/schemas.ts';
import type { StatusOptions } from '../options/types.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, Outcome } from '../request/exchange.ts';
import {
  connectivityHint,
  describeReason,
  nameHint,
  type RequestContext,
  readFailure,
} from '../request/outcome.ts';
import { NO_LEADER_REASONS } from '../request/retry-policy.ts';

/** The result of pinging one server. */
export interface Pinged {
  /** The server's IP address and port. */
  readonly address: Address;
  /** The server's name; null if it did not respond. */
  readonly node: string | null;
  /** The round-trip time in milliseconds; null if the server did not respond. */
  readonly roundTripMs: number | null;
  /** Why the ping failed; null if it succeeded. */
  readonly problem: string | null;
}

/** The result of requesting one server's status. */
export interface ServerView {
  /** The server's IP address and port. */
  readonly address: Address;
  /** The server's status; null if the request failed. */
  readonly status: ServerStatus | null;
  /** Why the request failed; null if it succeeded. */
  readonly problem: string | null;
  /** How long the response took in milliseconds, including any handshake. Present only from 400 ms on. */
  readonly slowResponseMs?: number;
  /** Present if the server belongs to a different cluster. Its status is then null. */
  readonly other?: OtherServer;
}

/** The cluster as its servers see it. */
export interface ClusterStatus {
  /** The name of the leader in the newest term that a server knows of; null if none is known in that term. */
  readonly leader: string | null;
  /** The highest Raft term that a server reported. */
  readonly term: number;
  /** The cluster's name. */
  readonly cluster: string;
  /** The cluster's unique id. */
  readonly clusterId: string;
  /**
   * The members according to the leader, or else to a server with the highest term. A member is `reachable` if it
   * responded to this client or is in contact with the leader.
   */
  readonly members: readonly MemberStatus[];
  /** The response of each server that was queried. */
  readonly servers: readonly ServerView[];
}

interface Query {
  readonly errorContext: RequestContext;
  readonly body: RequestBody;
  /** The servers, each with all its addresses. */
  readonly servers: readonly (readonly Address[])[];
  readonly timeoutMs: number;
}

interface QueryResult {
  readonly address: Address;
  readonly body: ResponseBody | null;
  readonly roundTripMs: number | null;
  readonly problem: string | null;
}

const timeoutMessage = (timeoutMs: number): string => `no response within ${timeoutMs} ms`;

function describeFailure(
  errorContext: RequestContext,
  outcome: Exclude<Outcome, { type: 'response' }>,
  timeoutMs: number,
): string {
  if (outcome.type === 'withdrawn') return 'no response';
  if (outcome.type === 'timed-out' && outcome.refusal === null) return timeoutMessage(timeoutMs);
  if (outcome.type === 'refused' && NO_LEADER_REASONS.includes(outcome.reason))
    return describeReason(outcome.reason, errorContext);
  return readFailure(errorContext, outcome, timeoutMs).message;
}

/**
 * For a server with several addresses, returns the exchange that got a response, and its outcome. Failing that, prefers
 * a refusal, which is more informative than a timeout.
 */
async function firstResponse(exchanges: readonly Exchange[]): Promise<readonly [Exchange, Outcome]> {
  const outcomes = await Promise.all(
    exchanges.map(async (exchange) => {
      const outcome = await exchange.outcome;
      if (outcome.type === 'response') for (const other of exchanges) other.withdraw();
      return [exchange, outcome] as const;
    }),
  );
  const best = ['response', 'refused'].map((type) => outcomes.find(([, outcome]) => outcome.type === type));
  return best[0] ?? best[1] ?? (outcomes[0] as (typeof outcomes)[0]);
}

/** How long to wait for further servers. A distant one needs round trips for the handshake and for the response. */
function graceMs(status: ServerStatus | null | undefined): number {
  const linkMs = status?.metrics.find(({ name }) => name === 'slowest_link_ms')?.value ?? 0;
  return STATUS_GRACE_MS + Math.floor((4 * linkMs) / 100) * 100;
}

/** Queries each server. After the first response, waits only a grace period for the others. */
async function queryEach(
  channel: Channel,
  { errorContext, body, servers, timeoutMs }: Query,
): Promise<readonly QueryResult[]> {
  const { clock } = channel;
  const exchanges = servers.map((addresses) =>
    addresses.map((pinned) => channel.start({ body, pinned, timeoutMs })),
  );
  const results: QueryResult[] = [];
  let graceTimer: Timer | null = null;
  const waits = exchanges.map(async (serverExchanges, index) => {
    const [exchange, outcome] = await firstResponse(serverExchanges);
    const address = exchange.server;
    if (outcome.type === 'response') {
      const sentAt = exchange.sentAt(outcome.attempt);
      const roundTripMs = sentAt === null ? null : clock.now() - sentAt;
      results[index] = { address, body: outcome.body, roundTripMs, problem: null };
      graceTimer ??= clock.after(graceMs(toView(results[index]).status), () => {
        for (const unanswered of exchanges.flat()) {
          // The server may have restarted, so force a new handshake. A caller that polls with short deadlines would
          // otherwise never detect the restart.
          if (!unanswered.settled) channel.endpoint.suspect(unanswered.server);
          unanswered.withdraw();
        }
      });
    } else {
      const problem = describeFailure(errorContext, outcome, timeoutMs);
      if (outcome.type === 'timed-out') channel.tracker.onAllTimedOut();
      results[index] = { address, body: null, roundTripMs: null, problem };
    }
  });
  await Promise.all(waits);
  (graceTimer as Timer | null)?.cancel();
  return results;
}

/** Explains why each server failed, grouping the servers by reason. */
function explainFailures(
  channel: Channel,
  { servers, timeoutMs }: Query,
  results: readonly QueryResult[],
): string {
  const reasons = new Map<string, Address[]>();
  for (const { address, problem } of results) {
    const hasTimedOut = problem === null || problem === timeoutMessage(timeoutMs);
    const reason =
      (hasTimedOut ? channel.endpoint.diagnose(address) : null) ?? problem ?? timeoutMessage(timeoutMs);
    reasons.set(reason, [...(reasons.get(reason) ?? []), address]);
  }
  const [[reason] = ['']] = reasons;
  if (reasons.size > 1) {
    const details = Array.from(reasons, ([why, addresses]) => `${addresses.join(', ')}: ${why}`);
    return `none of the servers responded. ${details.join('. ')}${nameHint(channel.tracker)}`;
  }
  const all = servers.flat();
  const hint =
    reason === timeoutMessage(timeoutMs) ? connectivityHint(channel, all) : nameHint(channel.tracker);
  return `none of the servers (${all.join(', ')}) responded: ${reason}${hint}`;
}

const hasAddress = (servers: Query['servers']): boolean => servers.flat().some(isNumeric);

/** Like `queryEach`, but throws UnreachableError if no server responded. */
async function queryAll(channel: Channel, query: Query): Promise<readonly QueryResult[]> {
  const results = await queryEach(channel, query);
  if (results.every((answer) => answer.body === null)) {
    if (channel.closed) throw lateUseError(`${query.errorContext.action}: the client was closed`);
    // A host name may have resolved meanwhile.
    const { seeds } = channel.tracker;
    if (seeds.length > query.servers.length || (hasAddress(seeds) && !hasAddress(query.servers)))
      return queryAll(channel, {
        ...query,
        servers: seeds,
        timeoutMs: Math.min(query.timeoutMs, STATUS_GRACE_MS),
      });
    throw new UnreachableError(`${query.errorContext.action}: ${explainFailures(channel, query, results)}`);
  }
  return results;
}

/** Requests the status of the seed servers. If none of them responds soon, the discovered members stand in. */
async function queryCluster(
  channel: Channel,
  errorContext: RequestContext,
  timeoutMs: number,
): Promise<readonly QueryResult[]> {
  const { tracker } = channel;
  const query = { errorContext, body: { type: 'status' }, servers: tracker.seeds, timeoutMs } as const;
  const patienceMs = Math.round(STATUS_GRACE_MS + 2 * tracker.shortestRoundTripMs);
  if (tracker.discovered.length === 0 || timeoutMs <= patienceMs) return queryAll(channel, query);
  const servers = [...tracker.seeds, ...tracker.discovered.map((address) => [address])];
  if (tracker.servers.every((address) => tracker.isUnresponsive(address)))
    return queryAll(channel, { ...query, servers });
  const results = await queryEach(channel, { ...query, timeoutMs: patienceMs });
  if (results.some(({ body }) => body !== null)) return results;
  return queryAll(channel, { ...query, servers, timeoutMs: timeoutMs - patienceMs });
}

export async function pingAll(channel: Channel, timeoutMs: number): Promise<Pinged[]> {
  const servers = channel.tracker.seeds;
  const errorContext = { action: 'Cannot ping' };
  const results = await queryAll(channel, { errorContext, body: { type: 'ping' }, servers, timeoutMs });
  return results.map(({ address, body, roundTripMs, problem }) => ({
    address,
    node: body?.type === 'pong' ? body.node : null,
    roundTripMs,
    problem,
  }));
}

export async function statusOfAll(
  channel: Channel,
  timeoutMs: number,
  options: StatusOptions,
): Promise<ClusterStatus> {
  CHECK_OPTIONS.status(options, 'Cannot get the status');
  const { everyMember = false } = options;
  const query = { errorContext: { action: 'Cannot get the status' }, body: { type: 'status' } } as const;
  const views = (await queryCluster(channel, query.errorContext, timeoutMs)).map(toView);
  const status = mergeStatus(views);
  if (!everyMember) return status;
  // A member may have responded at a different address than the one in the cluster's configuration.
  const seen = new Set(views.flatMap((view) => [view.address, view.status?.node]));
  const others = status.members.filter(({ id, address }) => !seen.has(id) && !seen.has(address));
  if (others.length === 0) return status;
  const otherResults = await queryEach(channel, {
    ...query,
    servers: others.map(({ address }) => [address]),
    timeoutMs: Math.min(timeoutMs, Math.max(...views.map((view) => graceMs(view.status)))),
  });
  return mergeStatus([...views, ...otherResults.map(toView)]);
}

/** The leader's name and address; null if none is known. */
export async function findLeader(
  channel: Channel,
  errorContext: RequestContext,
  timeoutMs: number,
): Promise<{ readonly node: string; readonly address: Address } | null> {
  const results = await queryCluster(channel, errorContext, timeoutMs);
  const { leader: node, members, servers: views } = mergeStatus(results.map(toView));
  const selfView = views.find(({ status }) => status !== null && status.node === node);
  const address = selfView?.address ?? members.find(({ id }) => id === node)?.address;
  return node === null || address === undefined ? null : { node, address };
}

/** A faster response says nothing about the distance, since a busy machine alone can delay it that much. */
const SLOW_RESPONSE_MS = 400;

function toView({ address, body, problem, roundTripMs }: QueryResult): ServerView {
  const tookMs = Math.round(roundTripMs ?? 0);
  const slow = tookMs < SLOW_RESPONSE_MS ? {} : { slowResponseMs: tookMs };
  return { address, status: body?.type === 'status' ? body.status : null, problem, ...slow };
}

/**
 * If the servers belong to several clusters, keeps one. It prefers a cluster with a leader, then one that no restore has
 * replaced, and then the first. The other clusters' servers get a problem instead of a status.
 */
function keepOneCluster(servers: readonly ServerView[]): readonly ServerView[] {
  const views = servers.flatMap(({ status }) => (status === null || status.clusterId === '' ? [] : [status]));
  const relation = (view: ServerStatus, own: ServerStatus) => relationOf(traitsOf(view), traitsOf(own));
  const rank = (view: ServerStatus): number => {
    const hasLeader = views.some(({ clusterId, leader }) => clusterId === view.clusterId && leader !== null);
    const isOutdated = views.some(
      (own) => own.clusterId !== view.clusterId && relation(view, own) === 'outdated',
    );
    return (hasLeader ? 0 : 2) + (isOutdated ? 1 : 0);
  };
  const [kept] = views.toSorted((a, b) => rank(a) - rank(b));
  return servers.map((server) => {
    const { address, status } = server;
    if (kept === undefined || status === null || ['', kept.clusterId].includes(status.clusterId))
      return server;
    const other = { node: status.node, address, relation: relation(status, kept) };
    const problem = `this server belongs to a different cluster, ${status.cluster} (${status.clusterId})${RELATIONS[other.relation]}`;
    return { ...server, status: null, problem, other };
  });
}

const RELATIONS = {
  outdated: ', which a restore has replaced',
  restored: ', which was restored later',
  unknown: '; list only the servers of one cluster',
} as const;

/** Combines the views of several servers into one. At least one view must have a status. */
export function mergeStatus(allServers: readonly ServerView[]): ClusterStatus {
  const servers = keepOneCluster(allServers);
  const views = servers.flatMap((server) => (server.status === null ? [] : [server.status]));
  const newestView = views.reduce((best, view) => {
    if (view.term !== best.term) return view.term > best.term ? view : best;
    // Within a term the leader's own view is best, and then that of a server that knows the leader.
    if (best.leader === best.node || view.leader === null) return best;
    return view.leader === view.node || best.leader === null ? view : best;
  });
  const selfView = new Map(views.map((view) => [view.node, view]));
  const queried = new Set(servers.map((server) => server.address));
  const members = newestView.members.map((member): MemberStatus => {
    const selfReported = selfView.get(member.id)?.members.find((other) => other.id === member.id);
    // A member that responded knows its own role and indexes best. But it reports its listen address, not its
    // advertised address.
    const address = member.id === newestView.node ? addressForOthers(newestView, views) : member.address;
    if (selfReported !== undefined) return { ...selfReported, address, reachable: true };
    return { ...member, reachable: member.reachable && !queried.has(member.address) };
  });
  const { leader, term, cluster, clusterId } = newestView;
  return { leader, term, cluster, clusterId, members, servers };
}

/**
 * The address at which the other servers reach `server`. If none of them responded, the address that it reports itself.
 */
function addressForOthers(server: ServerStatus, views: readonly ServerStatus[]): Address {
  const entry = (view: ServerStatus): MemberStatus | undefined =>
    view.members.find(({ id }) => id === server.node);
  // A server that was down may not know of a new address yet. So use only views of the same term, preferring the
  // highest applied index.
  const current = views.filter(({ node, term }) => node !== server.node && term === server.term);
  const appliedIndex = (view: ServerStatus): number =>
    view.members.find(({ id }) => id === view.node)?.appliedIndex ?? 0;
  const [best = server] = current.sort((a, b) => appliedIndex(b) - appliedIndex(a));
  return (entry(best) ?? entry(server))?.address ?? '';
}
