/**
 * Adds, lists and clears faults for the agent's HTTP API. NodeFaults chooses the backend of each fault (see
 * FaultBackend), rejects impossible faults with a specific code, and forwards requests for other nodes to their agents.
 *
 * Invariant: each backend enforces a fault's deadline itself, so the fault ends even if this process dies.
 */

import { randomInt } from 'node:crypto';
import type { Clock } from 'bramble';
import { FAULT_KINDS, type FaultKind } from '../../core/base/fault-kinds.ts';
import type { FaultRequest, FaultView } from '../api.ts';
import type { LocalServer } from '../collectors/local-server.ts';
import type { OtherAgents } from '../collectors/other-agents.ts';
import { StatusMetrics } from '../collectors/status-metrics.ts';
import { ApiProblem, badRequest, conflict as conflictProblem, notFound } from '../http/problem.ts';
import { cutsOf } from '../sides.ts';
import type { GuardedFault, NetworkTarget } from './guard-protocol.ts';
import type { GuardedInjector } from './guarded-injector.ts';
import { isLocalAddress } from './local-address.ts';
import { conflict, stoppedConflict } from './plan/combine.ts';
import { withinNetemLimits } from './plan/netem.ts';
import { ownerOf, type Parts, partAt, partsQuery } from './plan/parts.ts';
import { type Fault, readFault, readSideRequest } from './plan/request.ts';
import { peersOf } from './plan/route.ts';
import { callRemoteAgent, type RemoteRequest } from './remote-agent.ts';
import { ServerFaults } from './server-faults.ts';
import { serverProcess } from './server-process.ts';

/** Only agents that responded within this time are contacted. */
const RESPONSIVE_WITHIN_MS = 3_000;

export interface NodeFaultsOptions {
  readonly node: string;
  readonly server: LocalServer;
  readonly otherAgents: OtherAgents;
  readonly guardedInjector: GuardedInjector;
  readonly clock: Clock;
  /** Returns the sockets and devices for kernel faults, or null if the kernel cannot inject them. */
  readonly findKernelTarget: (fault: Pick<Fault, 'clients'>) => Promise<NetworkTarget | null>;
  readonly findLeader: () => Promise<string | null>;
  /** Credentials for requests to other agents. If null, no fault can be changed on any node. */
  readonly secret: string | null;
}

export class NodeFaults {
  readonly #options: NodeFaultsOptions;
  readonly #serverFaults: ServerFaults;

  constructor(options: NodeFaultsOptions) {
    this.#options = options;
    this.#serverFaults = new ServerFaults(options);
  }

  /** Returns the faults that are active on this node. */
  async list(): Promise<readonly FaultView[]> {
    return [...(await this.#serverFaults.list()), ...(await this.#options.guardedInjector.list())];
  }

  get #members(): readonly string[] {
    return this.#options.server.status?.members.map(({ id }) => id) ?? [];
  }

  #unknownServerError(id: string): Error {
    return notFound(`There is no server ${id}; there are ${this.#members.join(', ') || 'none known'}`);
  }

  /** Resolves to the fault as it was requested. Another agent sets `parts` if this node injects only one part. */
  async add(body: unknown, parts?: Parts): Promise<FaultView> {
    const { node } = this.#options;
    if (typeof body === 'object' && body !== null && 'sides' in body) return this.#split(body);
    const fault = readFault(body, node);
    if (typeof fault === 'string') throw badRequest(fault);
    const request = body as FaultRequest;
    if (fault.clients && !request.node) return this.add({ ...request, node: await this.#leader() });
    if (fault.node !== node) return this.#forward(fault.node, { method: 'POST', path: '', body });
    const active = await this.list();
    const conflictMessage = conflict(fault, active);
    if (conflictMessage !== null) throw conflictProblem('cannot-be-combined', conflictMessage);
    if (fault.peer !== null && !fault.clients && !this.#members.includes(fault.peer))
      throw this.#unknownServerError(fault.peer);
    const part = partAt(node, parts ?? { ids: [`${node}-${randomCode()}`] });
    if (part === null || active.some((item) => item.id === part.id))
      throw badRequest(`parts must list the ids of new faults, including one of ${node}`);
    const { id, ...relation } = part;
    const { place, tc } = FAULT_KINDS[fault.kind];
    if (place === 'process') return this.#signal(id, fault);
    if (tc === undefined) return this.#serverOrSubstitute(id, fault, active);
    return this.#network(id, { ...fault, ...relation });
  }

  async #leader(): Promise<string> {
    const leader = await this.#options.findLeader();
    if (leader !== null) return leader;
    throw conflictProblem('no-leader', 'The cluster has no leader at present; choose the node yourself');
  }

  /** Cuts all links between two sides concurrently. If one cut fails, the others are rolled back. */
  async #split(body: object): Promise<FaultView> {
    const request = readSideRequest(body);
    if (typeof request === 'string') throw badRequest(request);
    const { sides, ttlSeconds } = request;
    const split = { id: `split-${randomCode()}`, sides };
    const unknownNode = sides.flat().find((id) => !this.#members.includes(id));
    if (unknownNode !== undefined) throw this.#unknownServerError(unknownNode);
    const { values: started, errors } = await settle(cutsOf(split, ttlSeconds).map((cut) => this.add(cut)));
    if (errors.length === 0) return { ...(started[0] as FaultView), id: split.id };
    await settle(started.map(({ id }) => this.clear(id)));
    throw errors[0];
  }

  /**
   * Has the server inject a fault that the kernel does not support. If the server does not allow faults, the kernel
   * injects the kind's substitute, which is reported under its own kind.
   */
  async #serverOrSubstitute(id: string, fault: Fault, active: readonly FaultView[]): Promise<FaultView> {
    const kind = FAULT_KINDS[fault.kind].substitute?.kind;
    try {
      return await this.#injectInServer(id, fault);
    } catch (error) {
      const notAllowed = error instanceof ApiProblem && error.code === 'faults-not-allowed';
      if (!notAllowed || kind === undefined || (await this.#options.findKernelTarget(fault)) === null)
        throw error;
    }
    const substitute: Fault = { ...fault, kind: kind as FaultKind };
    const conflictMessage = conflict(substitute, active);
    if (conflictMessage !== null) throw conflictProblem('cannot-be-combined', conflictMessage);
    return this.#network(id, substitute);
  }

  /**
   * Prefers the kernel, whose faults are real and work with any server. Falls back to the server's transport, which
   * refuses unless the server was started with fault injection enabled.
   */
  async #network(id: string, fault: Fault): Promise<FaultView> {
    const target = await this.#options.findKernelTarget(fault);
    if (target === null) return this.#injectInServer(id, fault);
    let reasons = '';
    if (FAULT_KINDS[fault.kind].nft === 'drop') {
      try {
        return await this.#guard(id, fault, { hand: 'nft', target });
      } catch (error) {
        // A kernel without nft may still have netem, which can drop every datagram.
        reasons = `${(error as Error).message}; `;
      }
    }
    return this.#shape(id, withinNetemLimits(fault), target).catch((error: ApiProblem) => {
      // If a peer has a conflicting fault, advice about the server's flag would only mislead.
      if (error.code === 'cannot-be-combined')
        return this.#injectInServer(id, fault).catch(() => Promise.reject(error));
      const isPeerMissing = error.code === 'agent-silent' || error.status === 404;
      const advice = isPeerMissing ? '; set the direction to out, or choose another peer' : '';
      return this.#fallBackToServer(id, fault, `${reasons}${error.message}${advice}`);
    });
  }

  /** Injects a fault with tc. It shapes only outgoing traffic, so the peers' agents inject the incoming direction. */
  async #shape(id: string, fault: Fault, target: NetworkTarget): Promise<FaultView> {
    if (fault.direction === 'out') return this.#guard(id, fault, { hand: 'tc', target });
    const peers = peersOf({ ...fault, target });
    const ids = [
      ...(fault.direction === 'in' ? [] : [id]),
      ...peers.map((peer) => `${peer}-${randomCode()}`),
    ];
    const link = { node: fault.node, peer: fault.peer, direction: fault.direction };
    const parts = peers.map((peer) => {
      const body = { ...fault, node: peer, peer: fault.node, direction: 'out' };
      return this.#forward(peer, { method: 'POST', path: partsQuery({ ids, link }), body });
    });
    if (fault.direction === 'both') {
      const part = { ...fault, ...partAt(fault.node, { ids, link }), direction: 'out' } as const;
      parts.unshift(this.#guard(id, part, { hand: 'tc', target }));
    }
    // Start all parts concurrently. In sequence, a short fault could expire at one end before it starts at the other.
    const { values: started, errors } = await settle(parts);
    if (errors.length > 0) {
      await settle(started.map((part) => this.#clearOne(part.id)));
      throw errors[0];
    }
    const { requested: _, ...first } = started[0] as FaultView;
    return { ...first, ...link };
  }

  #guard(id: string, fault: Fault, injection: Pick<GuardedFault, 'hand' | 'target'>): Promise<FaultView> {
    const { ttlSeconds, ...rest } = fault;
    return this.#options.guardedInjector.add({ ...rest, id, ...injection }, ttlSeconds * 1_000);
  }

  /** Falls back to the server's transport after the kernel has rejected the fault. */
  async #fallBackToServer(id: string, fault: Fault, reasons: string): Promise<FaultView> {
    try {
      return await this.#injectInServer(id, fault);
    } catch (serverError) {
      const message = `${(serverError as Error).message}; the kernel also rejected it: ${reasons}`;
      throw conflictProblem('not-possible', message);
    }
  }

  async #signal(id: string, fault: Fault): Promise<FaultView> {
    const { server, node } = this.#options;
    const failure = (code: string, why: string) =>
      conflictProblem(code, `Cannot ${fault.kind} ${node}: ${why}`);
    // The PID is valid only if it is current and belongs to this machine.
    await server.poll();
    if (!server.isResponsive) throw failure('server-silent', 'its server is not responding');
    if (!isLocalAddress(server.address))
      throw failure('server-elsewhere', `${server.address} is another machine`);
    const metrics = new StatusMetrics(server.status);
    const target = serverProcess(metrics);
    if (typeof target === 'string') throw failure('not-possible', target);
    if (fault.kind === 'kill' && metrics.get('supervised') !== 1) {
      throw failure(
        'not-supervised',
        'nothing would restart it (the server must run under systemd or in the lab)',
      );
    }
    const view = await this.#guard(id, fault, { hand: 'process', target }).catch((error: Error) => {
      throw failure('not-possible', error.message);
    });
    server.markUnresponsive();
    if (fault.kind === 'kill') this.#serverFaults.forget();
    return view;
  }

  async #injectInServer(id: string, fault: Fault): Promise<FaultView> {
    // Only the kernel can inject a fault while the server is paused or killed.
    const message = stoppedConflict(fault, await this.#options.guardedInjector.list());
    if (message !== null) throw conflictProblem('cannot-be-combined', message);
    return this.#serverFaults.add(id, fault);
  }

  /** Clears one fault on any node, with all its parts. The agents' reports show them even if the first one is gone. */
  async clear(id: string): Promise<void> {
    const { node, otherAgents } = this.#options;
    await otherAgents.pollResponsive(RESPONSIVE_WITHIN_MS);
    const remoteFaults = otherAgents.latestReports.flatMap(({ report, msAgo }) =>
      report.faults.filter(({ expiresInMs }) => msAgo < Math.max(RESPONSIVE_WITHIN_MS, expiresInMs)),
    );
    const parts = [...(await this.list()), ...remoteFaults].flatMap((fault) => {
      if (fault.id === id) return fault.parts ?? [];
      return fault.split?.id === id || fault.partOf === id ? [fault.id] : [];
    });
    const { values, errors } = await settle([...new Set([id, ...parts])].map((part) => this.#clearOne(part)));
    // A part that is not found has ended. If the first part's agent cannot reach the others, this agent has tried them.
    const failure = errors.find(
      ({ status, code }) => status !== 404 && !(code === 'parts-remain' && parts.length > 0),
    );
    if (failure !== undefined) throw failure;
    const left = parts.filter((part) => ownerOf(part) !== node && otherAgents.urlOf(ownerOf(part)) === null);
    if (left.length > 0) {
      const message = `Cannot clear all of ${id}: the agent of ${node} does not know the agents that have ${left.join(', ')}; clear those by their ids`;
      throw conflictProblem('parts-remain', message);
    }
    if (values.length === 0) throw notFound(`There is no fault ${id}`);
  }

  async #clearOne(id: string): Promise<void> {
    const { node, otherAgents } = this.#options;
    const owner = ownerOf(id);
    if (owner !== node) {
      if (otherAgents.urlOf(owner) === null) throw notFound(`There is no fault ${id}`);
      await this.#forward(owner, { method: 'DELETE', path: `/${id}` });
      return;
    }
    const fault = (await this.list()).find((item) => item.id === id);
    if (fault === undefined) throw notFound(`There is no fault ${id}`);
    await this.#end(fault);
  }

  /**
   * Clears all faults on this node and, unless `here` is true, on all other nodes. Resolves to the nodes whose agents
   * it did not reach. Their faults expire by themselves.
   */
  async clearAll({ here }: { readonly here: boolean }): Promise<string[]> {
    const active = await this.list();
    // Clear pauses and kills first, because a stopped server cannot clear its own faults.
    const orderedFaults = [...active].sort(
      (a, b) => Number(b.hand === 'process') - Number(a.hand === 'process'),
    );
    const failures: unknown[] = [];
    for (const fault of orderedFaults) await this.#end(fault).catch((error) => failures.push(error));
    const unreached = here ? [] : await this.#clearOthers();
    if (failures.length > 0) throw failures[0];
    return unreached;
  }

  async #clearOthers(): Promise<string[]> {
    const reports = this.#options.otherAgents.latestReports;
    const responsive = reports.flatMap(({ report, msAgo }) =>
      msAgo < RESPONSIVE_WITHIN_MS ? report.node.id : [],
    );
    const { values: reached, errors } = await settle(
      responsive.map((node) => this.#forward(node, { method: 'DELETE', path: '?here=1' }).then(() => node)),
    );
    const refusal = errors.find(({ code }) => code !== 'agent-silent');
    if (refusal !== undefined) throw refusal;
    // This node's server may be down, and then only the other agents know the members.
    const members = reports.flatMap(({ report, msAgo }) =>
      msAgo < RESPONSIVE_WITHIN_MS ? report.members.map(({ id }) => id) : [],
    );
    const withFaults = reports.flatMap(({ report }) => report.faults.map(({ node }) => node));
    return [...new Set([...this.#members, ...members, ...responsive, ...withFaults])]
      .filter((node) => node !== this.#options.node && !reached.includes(node))
      .sort();
  }

  async #end(fault: FaultView): Promise<void> {
    const { guardedInjector, node } = this.#options;
    if (fault.hand === 'transport' || fault.hand === 'disk') return this.#serverFaults.end(fault);
    const problem = await guardedInjector.end(fault.id);
    if (problem === null) return;
    const message = `Cannot end ${fault.kind} of ${node}: ${problem}; its agent keeps retrying`;
    throw conflictProblem('not-possible', message);
  }

  async #forward(node: string, request: RemoteRequest): Promise<FaultView> {
    const { otherAgents, secret } = this.#options;
    const url = otherAgents.urlOf(node);
    if (url !== null)
      return callRemoteAgent({ node, url }, { ...request, path: `/api/faults${request.path}` }, secret);
    if (this.#members.length > 0 && !this.#members.includes(node)) throw this.#unknownServerError(node);
    throw notFound(`No agent of node ${node} has responded; add its address to this agent’s --agents`);
  }
}

function randomCode(): string {
  return randomInt(36 ** 5)
    .toString(36)
    .padStart(5, '0');
}

/** Waits for all promises, even if one fails. */
async function settle<T>(promises: readonly Promise<T>[]): Promise<{ values: T[]; errors: ApiProblem[] }> {
  const results = await Promise.allSettled(promises);
  return {
    values: results.flatMap((result) => (result.status === 'fulfilled' ? [result.value] : [])),
    errors: results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : [])),
  };
}
