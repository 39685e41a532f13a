/** Asks each server about itself, and combines the answers into one view of the cluster. */

import { UnreachableError, UsageError } from '../../base/errors.ts';
import { STATUS_GRACE_MS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { Address } from '../../transport/interface.ts';
import type { MemberStatus, RequestBody, ResponseBody, ServerStatus } from '../../wire/client-messages.ts';
import { CHECK_OPTIONS } from '../option-names.ts';
import { adaptivePace } from '../request/backoff.ts';
import type { Channel } from '../request/channel.ts';
import type { Exchange, Outcome } from '../request/exchange.ts';
import { type About, hintOf, inWords, readFailure } from '../request/outcome.ts';
import { TRANSIENT } from '../request/response-types.ts';

/** One server's answer to a ping. */
export interface Pinged {
  readonly address: Address;
  /** The server's name; null if it did not answer, and `problem` then says why. */
  readonly node: string | null;
  /** Milliseconds from sending the attempt that was answered to its answer. */
  readonly roundTripMs: number | null;
  readonly problem: string | null;
}

export interface ServerView {
  readonly address: Address;
  readonly status: ServerStatus | null;
  readonly problem: string | null;
}

/** The cluster as its servers see it. */
export interface ClusterStatus {
  /** The name of the leader in the newest term that a server knows of; null if none is known in that term. */
  readonly leader: string | null;
  readonly term: number;
  readonly cluster: string;
  readonly clusterId: string;
  /**
   * The members as the leader knows them, or else as a server with the newest term does. `reachable`: the member
   * answered this client, or hears the leader.
   */
  readonly members: readonly MemberStatus[];
  readonly servers: readonly ServerView[];
}

export interface StatusOptions {
  /**
   * True: the client also asks the members that the given servers know of. One server's address is then enough to see
   * all.
   */
  readonly everyMember?: boolean | undefined;
}

interface Question {
  readonly about: About;
  readonly body: RequestBody;
  /** The servers, each with all its addresses. */
  readonly servers: readonly (readonly Address[])[];
  readonly timeoutMs: number;
}

interface Answer {
  readonly address: Address;
  readonly body: ResponseBody | null;
  readonly roundTripMs: number | null;
  readonly problem: string | null;
}

const silence = (timeoutMs: number): string => `no answer within ${timeoutMs} ms`;

function problemOf(about: About, outcome: Exclude<Outcome, { type: 'response' }>, timeoutMs: number): string {
  if (outcome.type === 'withdrawn') return 'no answer';
  if (outcome.type === 'silent' && outcome.refusal === null) return silence(timeoutMs);
  if (outcome.type === 'refused' && TRANSIENT.includes(outcome.reason)) return inWords(outcome.reason, about);
  return readFailure(about, outcome, timeoutMs).message;
}

/**
 * One server has several addresses: returns the exchange with the address that answered, and its outcome. If none
 * answered, returns one that was refused, because a refusal says more than silence.
 */
async function firstAnswer(exchanges: readonly Exchange[]): Promise<readonly [Exchange, Outcome]> {
  const ends = await Promise.all(
    exchanges.map(async (exchange) => {
      const outcome = await exchange.outcome;
      if (outcome.type === 'response') for (const other of exchanges) other.withdraw();
      return [exchange, outcome] as const;
    }),
  );
  const best = ['response', 'refused'].map((type) => ends.find(([, outcome]) => outcome.type === type));
  return best[0] ?? best[1] ?? (ends[0] as (typeof ends)[0]);
}

/** Asks each server. After the first answer, the others have STATUS_GRACE_MS left. */
async function askEach(
  channel: Channel,
  { about, body, servers, timeoutMs }: Question,
): Promise<readonly Answer[]> {
  const { clock, entropy } = channel;
  const exchanges = servers.map((addresses) =>
    addresses.map((pinned) => channel.start({ body, pinned, pace: adaptivePace(entropy), timeoutMs })),
  );
  const answers: Answer[] = [];
  let grace: Timer | null = null;
  const waits = exchanges.map(async (ofServer, index) => {
    const [exchange, outcome] = await firstAnswer(ofServer);
    const address = exchange.server;
    if (outcome.type === 'response') {
      const sentAt = exchange.sentAt(outcome.attempt);
      const roundTripMs = sentAt === null ? null : clock.now() - sentAt;
      answers[index] = { address, body: outcome.body, roundTripMs, problem: null };
      grace ??= clock.after(STATUS_GRACE_MS, () => {
        for (const slow of exchanges.flat()) {
          // The server may have restarted. A caller that asks often, but only for a moment each time, would otherwise
          // never find out.
          if (!slow.settled) channel.endpoint.suspect(slow.server);
          slow.withdraw();
        }
      });
    } else {
      const problem = problemOf(about, outcome, timeoutMs);
      if (outcome.type === 'silent') channel.tracker.onVain();
      answers[index] = { address, body: null, roundTripMs: null, problem };
    }
  });
  await Promise.all(waits);
  (grace as Timer | null)?.cancel();
  return answers;
}

/** Says of each server why it did not answer; of several with the same reason once. */
function whyNone(channel: Channel, { servers, timeoutMs }: Question, answers: readonly Answer[]): string {
  const reasons = new Map<string, Address[]>();
  for (const { address, problem } of answers) {
    const silent = problem === null || problem === silence(timeoutMs);
    const reason = (silent ? channel.endpoint.complaint(address) : null) ?? problem ?? silence(timeoutMs);
    reasons.set(reason, [...(reasons.get(reason) ?? []), address]);
  }
  const [[reason] = ['']] = reasons;
  if (reasons.size > 1) {
    const each = Array.from(reasons, ([why, addresses]) => `${addresses.join(', ')}: ${why}`);
    return `none of the servers answered. ${each.join('. ')}`;
  }
  const all = servers.flat();
  const hint = reason === silence(timeoutMs) ? hintOf(channel.endpoint, all) : '';
  return `none of the servers (${all.join(', ')}) answered: ${reason}${hint}`;
}

/** The same as `askEach`, but throws UnreachableError if no server has answered. */
async function askAll(channel: Channel, question: Question): Promise<readonly Answer[]> {
  const answers = await askEach(channel, question);
  if (answers.every((answer) => answer.body === null)) {
    if (channel.closed) throw new UsageError(`${question.about.action}: the client was closed`);
    throw new UnreachableError(`${question.about.action}: ${whyNone(channel, question, answers)}`);
  }
  return answers;
}

export async function pingAll(channel: Channel, timeoutMs: number): Promise<Pinged[]> {
  const servers = channel.tracker.given;
  const about = { action: 'Cannot ping' };
  const answers = await askAll(channel, { about, body: { type: 'ping' }, servers, timeoutMs });
  return answers.map(({ address, body, roundTripMs, problem }) => ({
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
  const servers = channel.tracker.given;
  const question = { about: { action: 'Cannot get the status' }, body: { type: 'status' } } as const;
  const views = (await askAll(channel, { ...question, servers, timeoutMs })).map(viewOf);
  const status = mergeStatus(views);
  if (!everyMember) return status;
  // A member may have answered at another address than the one by which the cluster knows it.
  const met = new Set(views.flatMap((view) => [view.address, view.status?.node]));
  const others = status.members.filter(({ id, address }) => !met.has(id) && !met.has(address));
  if (others.length === 0) return status;
  const rest = await askEach(channel, {
    ...question,
    servers: others.map(({ address }) => [address]),
    timeoutMs: Math.min(timeoutMs, STATUS_GRACE_MS),
  });
  return mergeStatus([...views, ...rest.map(viewOf)]);
}

/** The leader's name and address; null if none is known. */
export async function findLeader(
  channel: Channel,
  about: About,
  timeoutMs: number,
): Promise<{ readonly node: string; readonly address: Address } | null> {
  const { given: servers } = channel.tracker;
  const answers = await askAll(channel, { about, body: { type: 'status' }, servers, timeoutMs });
  const { leader: node, members, servers: views } = mergeStatus(answers.map(viewOf));
  const own = views.find(({ status }) => status !== null && status.node === node);
  const address = own?.address ?? members.find(({ id }) => id === node)?.address;
  return node === null || address === undefined ? null : { node, address };
}

function viewOf({ address, body, problem }: Answer): ServerView {
  return { address, status: body?.type === 'status' ? body.status : null, problem };
}

/**
 * If the caller gave servers of two clusters by mistake, keeps the cluster of the first server that answered. The
 * servers of the other cluster are shown with a problem instead of their status.
 */
function ofOneCluster(servers: readonly ServerView[]): readonly ServerView[] {
  const first = servers.find(({ status }) => status !== null && status.clusterId !== '')?.status;
  return servers.map((server) => {
    const { clusterId = '', cluster } = server.status ?? {};
    if (clusterId === '' || clusterId === first?.clusterId) return server;
    const problem = `this server is of another cluster, ${cluster} (${clusterId}); give the servers of one`;
    return { ...server, status: null, problem };
  });
}

/** Combines the views of several servers into one. At least one view must have a status. */
export function mergeStatus(given: readonly ServerView[]): ClusterStatus {
  const servers = ofOneCluster(given);
  const views = servers.flatMap((server) => (server.status === null ? [] : [server.status]));
  const newest = views.reduce((best, view) => {
    if (view.term !== best.term) return view.term > best.term ? view : best;
    // Within a term the leader's own view is best, and then that of a server that knows the leader.
    if (best.leader === best.node || view.leader === null) return best;
    return view.leader === view.node || best.leader === null ? view : best;
  });
  const own = new Map(views.map((view) => [view.node, view]));
  const asked = new Set(servers.map((server) => server.address));
  const members = newest.members.map((member): MemberStatus => {
    const mine = own.get(member.id)?.members.find((one) => one.id === member.id);
    // A member that answered knows its own role and indexes best. But it reports the address at which it listens, not
    // the one at which the cluster looks for it.
    const address = member.id === newest.node ? addressForOthers(newest, views) : member.address;
    if (mine !== undefined) return { ...mine, address, reachable: true };
    return { ...member, reachable: member.reachable && !asked.has(member.address) };
  });
  const { leader, term, cluster, clusterId } = newest;
  return { leader, term, cluster, clusterId, members, servers };
}

/**
 * The address at which the other servers look for the server that gave the view `of`. If none of them has answered, the
 * address that the server itself reports.
 */
function addressForOthers(of: ServerStatus, views: readonly ServerStatus[]): Address {
  const entry = (view: ServerStatus): MemberStatus | undefined =>
    view.members.find(({ id }) => id === of.node);
  // A server that was away may not have heard of a new address yet. So only views of the same term count, and the one
  // that has applied most comes first.
  const current = views.filter(({ node, term }) => node !== of.node && term === of.term);
  const applied = (view: ServerStatus): number =>
    view.members.find(({ id }) => id === view.node)?.appliedIndex ?? 0;
  const [best = of] = current.sort((a, b) => applied(b) - applied(a));
  return (entry(best) ?? entry(of))?.address ?? '';
}
