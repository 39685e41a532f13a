/**
 * Injects the faults of a schedule, each at its time or on its trigger, and reverts each when its duration has elapsed.
 *
 * No protocol survives the loss of too many disks, so the nemesis destroys a disk only while the disks of all other
 * voters are intact.
 */

import type { Conditions } from '../../core/base/fault-kinds.ts';
import { findMember, votersOf } from '../../core/raft/configuration.ts';
import type { RaftMessage } from '../../core/raft/messages.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { decodePeerMessage } from '../../core/wire/peer-codec.ts';
import { ClientProcess } from '../world/client-process.ts';
import type { SimulatedCluster } from '../world/cluster.ts';
import type { Disk } from '../world/disk.ts';
import { HEALTHY, type Network } from '../world/network.ts';
import { DATA, type ServerProcess } from '../world/server-process.ts';
import type { Fault, FaultKind, Trigger } from './schedule.ts';

export interface NemesisOptions {
  readonly cluster: SimulatedCluster;
  readonly log: ((line: string) => void) | null;
  readonly clients: readonly ClientProcess[];
  /** Whether every record keeps an intact copy without this server's. */
  readonly canSpare: (server: ServerProcess) => boolean;
  /** Requests a membership change or a leadership transfer as an administrator. The request may fail. */
  readonly administer: (
    change: { readonly type: 'add' | 'remove' | 'transfer'; readonly node: string },
    done: () => void,
  ) => void;
}

/** How long the target of a leadership transfer is paused. It exceeds any transfer timeout. */
const TRANSFER_TARGET_PAUSE_MS = 900;

export class Nemesis {
  /** The number of injected faults, by kind. */
  readonly faultCounts = new Map<FaultKind, number>();
  readonly #options: NemesisOptions;
  readonly #faultsAwaitingTrigger = new Set<Fault>();
  readonly #activeFaults = new Set<() => void>();
  readonly #conditions = new Set<Partial<Conditions>>();
  /** The number of membership changes in flight. */
  #changesInFlight = 0;
  /** Whether to pause the target of the next leadership transfer. */
  #pausesTransferTarget = false;
  #isHealed = false;

  constructor(options: NemesisOptions, faults: readonly Fault[]) {
    this.#options = options;
    for (const fault of faults) {
      options.cluster.events.after(fault.atMs - options.cluster.events.now, null, () => {
        if (fault.trigger === null) this.inject(fault);
        else this.#faultsAwaitingTrigger.add(fault);
      });
    }
  }

  /** Reports an event at a server or client that may trigger a waiting fault. */
  onTrigger(trigger: Exclude<Trigger, null>, at: ServerProcess | ClientProcess): void {
    for (const fault of this.#faultsAwaitingTrigger) {
      if (fault.trigger !== trigger) continue;
      this.#faultsAwaitingTrigger.delete(fault);
      // Wait briefly, so that the message just sent is in flight.
      this.#options.cluster.events.after(0.001, null, () => this.inject(fault, at));
      return;
    }
  }

  /** Called when a server begins to save a snapshot. */
  onSnapshotSave(server: ServerProcess): void {
    const inside = server.server?.inside;
    if (inside?.raft.role === 'leader' && inside.raft.durableIndex < inside.appliedIndex)
      this.onTrigger('snapshot', server);
  }

  sent(server: ServerProcess, { body, to }: RaftMessage): void {
    if (body.type === 'transfer' && this.#pausesTransferTarget) this.#pauseTransferTarget(to);
    if (this.#faultsAwaitingTrigger.size === 0) return;
    if (body.type === 'vote-reply' && body.granted) this.onTrigger('vote', server);
    else if (body.type === 'append-reply') this.onTrigger('acknowledgement', server);
    else if (body.type === 'append' && body.entries.some((entry) => entry.type === 'configuration'))
      this.onTrigger('configuration', server);
  }

  /** Pauses the target of a leadership transfer until long after the leader has aborted the transfer. */
  #pauseTransferTarget(node: string): void {
    this.#pausesTransferTarget = false;
    const successor = this.#options.cluster.servers.find((server) => server.node === node);
    // Wait briefly, so that the transfer request is in flight.
    this.#options.cluster.events.after(0.001, null, () => {
      if (successor !== undefined && !this.#isHealed) this.#pause(successor, TRANSFER_TARGET_PAUSE_MS);
    });
  }

  /** Reverts all active faults, cancels the remaining ones, and restarts all servers that are down. */
  heal(): void {
    this.#isHealed = true;
    this.#faultsAwaitingTrigger.clear();
    for (const undo of [...this.#activeFaults]) undo();
    for (const server of this.#options.cluster.servers) if (server.starts > 0) server.start();
  }

  /** Lets `inject` work again after `heal`. */
  resume(): void {
    this.#isHealed = false;
  }

  /**
   * Injects a fault now. `at` is the server or client that triggered it; if null, the fault's `target` selects the
   * victim.
   */
  inject(fault: Fault, at: ServerProcess | ClientProcess | null = null): void {
    if (this.#isHealed) return;
    const { atMs, target, ...rest } = fault;
    this.#options.log?.(`fault ${JSON.stringify({ ...rest, at: at === null ? target : at.host })}`);
    if (!this.#apply(fault, at)) return;
    this.faultCounts.set(fault.kind, (this.faultCounts.get(fault.kind) ?? 0) + 1);
  }

  /** Calls `undo` exactly once: after `forMs`, or earlier on `heal`. */
  #revertAfter(forMs: number, undo: () => void): true {
    const revertOnce = (): void => {
      if (this.#activeFaults.delete(revertOnce)) undo();
    };
    this.#activeFaults.add(revertOnce);
    this.#options.cluster.events.after(forMs, null, revertOnce);
    return true;
  }

  #chooseVictim({ target }: Fault, at: ServerProcess | null): ServerProcess | null {
    if (at !== null) return at;
    const leader = this.#options.cluster.elected;
    if (target.role === 'leader' && leader !== null) return leader;
    const others = this.#options.cluster.servers.filter(
      (server) => server.isUp && (target.role === 'any' || server !== leader),
    );
    return others[target.pick % Math.max(1, others.length)] ?? null;
  }

  #apply(fault: Fault, at: ServerProcess | ClientProcess | null): boolean {
    const { clients, administer } = this.#options;
    const { servers } = this.#options.cluster;
    if ('conditions' in fault) return this.#degradeNetwork(fault.conditions, fault.forMs);
    const { kind } = fault;
    switch (kind) {
      case 'member-added':
      case 'transfer':
      case 'member-removed': {
        const chosen = servers[fault.target.pick % servers.length] as ServerProcess;
        // Removing a voter while another has lost its disk can destroy the quorum under any protocol.
        if (kind !== 'transfer' && !this.#areDisksIntact()) return false;
        const other = servers[(fault.target.pick + 1) % servers.length] as ServerProcess;
        const removed = kind === 'member-removed' ? chosen : other;
        if (kind !== 'transfer' && !this.#options.canSpare(removed)) return false;
        if (kind === 'member-added' && chosen.starts === 0) chosen.start();
        const type = kind === 'transfer' ? kind : kind === 'member-added' ? 'add' : 'remove';
        const requestChange = (change: Parameters<typeof administer>[0]): void => {
          this.#changesInFlight += 1;
          administer(change, () => {
            this.#changesInFlight -= 1;
          });
        };
        this.#pausesTransferTarget ||= kind === 'transfer' && fault.target.role !== 'follower';
        requestChange({ type, node: chosen.node });
        // A second administrator requests a concurrent change.
        if (kind !== 'transfer' && fault.target.role !== 'any' && other.starts > 0)
          requestChange({ type: kind === 'member-added' ? 'remove' : 'add', node: other.node });
        return true;
      }
      case 'client-killed':
      case 'client-paused':
      case 'client-cut':
      case 'client-asleep':
      case 'client-moved': {
        const chosen = clients[fault.target.pick % clients.length] as ClientProcess;
        return this.#applyClientFault(at instanceof ClientProcess ? at : chosen, fault);
      }
      default: {
        const victim = this.#chooseVictim(fault, at instanceof ClientProcess ? null : at);
        return victim !== null && this.#applyServerFault(fault, victim);
      }
    }
  }

  #applyServerFault(fault: Fault, victim: ServerProcess): boolean {
    const { forMs } = fault;
    const { disk } = victim;
    const scheduleRestart = (): true => this.#revertAfter(forMs, () => victim.start());
    const victims = 'allServers' in fault && fault.allServers ? this.#options.cluster.servers : [victim];
    switch (fault.kind) {
      case 'partition':
        return this.#partition(fault, victim);
      case 'backlog': {
        const { events, network } = this.#options.cluster;
        network.backlogs.set(victim.node, { untilMs: events.now + forMs, clearedMs: fault.clearedMs });
        return this.#revertAfter(forMs, () => network.backlogs.delete(victim.node));
      }
      case 'kill':
        victim.kill();
        return scheduleRestart();
      case 'restart':
        victim.stop();
        // Allow time for the graceful shutdown before the restart.
        return this.#revertAfter(forMs + 3_000, () => {
          victim.kill();
          victim.start();
        });
      case 'power-cut':
        for (const host of victims) {
          if (!host.isUp) continue;
          host.powerCut(fault.survival);
          this.#revertAfter(forMs, () => host.start());
        }
        return true;
      case 'pause':
        if (fault.strandsClients) this.#isolateWithClients(victim, forMs);
        return this.#pause(victim, forMs);
      case 'slow-disk':
        for (const host of victims) {
          host.disk.syncMs = [fault.syncMs / 4, fault.syncMs];
          this.#revertAfter(forMs, () => {
            host.disk.syncMs = [0.2, 2];
          });
        }
        return true;
      case 'stalled-disk':
        for (const { disk } of victims) {
          disk.stalledUntil = this.#options.cluster.events.now + forMs + 500;
          this.#revertAfter(forMs + 500, () => {
            disk.stalledUntil = 0;
          });
        }
        return true;
      case 'full-disk':
        for (const host of victims) this.#fillDisk(host.disk, forMs);
        return true;
      case 'flipped-bit':
        if (!this.canLoseDisk(victim)) return false;
        victim.powerCut('synced');
        victim.diskId = null;
        disk.flipBit(`${DATA}/wal`);
        return scheduleRestart();
      case 'wiped-disk':
        if (!this.canLoseDisk(victim)) return false;
        victim.wipe();
        return scheduleRestart();
      default:
        return false;
    }
  }

  #degradeNetwork(conditions: Partial<Conditions>, forMs: number): true {
    const { network } = this.#options.cluster;
    const applyWorstConditions = (): void => {
      const worstValue = (name: keyof Conditions): number =>
        Math.max(HEALTHY[name], ...[...this.#conditions].map((each) => each[name] ?? 0));
      network.conditions = {
        loss: worstValue('loss'),
        duplicate: worstValue('duplicate'),
        corrupt: worstValue('corrupt'),
        delayMs: worstValue('delayMs'),
      };
    };
    this.#conditions.add(conditions);
    applyWorstConditions();
    return this.#revertAfter(forMs, () => {
      this.#conditions.delete(conditions);
      applyWorstConditions();
    });
  }

  #partition(fault: Extract<Fault, { kind: 'partition' }>, victim: ServerProcess): true {
    const { servers, network, events } = this.#options.cluster;
    const others = servers.filter((server) => server !== victim);
    // Two of five servers may be partitioned together, so that they exchange messages that the majority never sees.
    const isPair = servers.length > 5 && fault.from === 'all' && fault.target.pick % 3 > 0;
    const cutOff = isPair ? [victim, ...others.splice(fault.target.pick % others.length, 1)] : [victim];
    const cutFrom = fault.from === 'all' ? others : others.slice(0, 1);
    const [from, to] = fault.direction === 'in' ? [cutFrom, cutOff] : [cutOff, cutFrom];
    const heal = fault.direction === 'both' ? network.partition(from, to) : network.block(from, to);
    // If the victim's outgoing links are cut, stall its disk too. It then receives the next leader's entries while its
    // own are still being written.
    const { now } = events;
    if (fault.direction === 'out')
      victim.disk.stalledUntil = Math.max(victim.disk.stalledUntil, now + fault.forMs);
    return this.#revertAfter(fault.forMs, heal);
  }

  #pause(victim: { readonly life: ServerProcess['life'] }, forMs: number): boolean {
    const { life } = victim;
    if (life === null || life.paused) return false;
    life.paused = true;
    return this.#revertAfter(forMs, () => this.#options.cluster.events.resume(life));
  }

  /**
   * Restricts every second client to this server, during its pause and after it has lost leadership.
   *
   * The server stays partitioned from its peers briefly after it resumes, so that it handles the clients' requests
   * before it learns of the new leader.
   */
  #isolateWithClients(server: ServerProcess, forMs: number): void {
    const { clients, cluster } = this.#options;
    const others = cluster.servers.filter((host) => host !== server);
    this.#cutOff(server, others, forMs + 100);
    for (const client of clients.filter((_, index) => index % 2 === 0))
      this.#cutOff(client, others, forMs + 2_500);
  }

  #cutOff(target: ServerProcess | ClientProcess, from: readonly ServerProcess[], forMs: number): true {
    return this.#revertAfter(forMs, this.#options.cluster.network.partition([target], from));
  }

  #applyClientFault(client: ClientProcess, fault: Fault): boolean {
    const { kind, forMs } = fault;
    const { events, network } = this.#options.cluster;
    const { life } = client;
    if (life === null || life.paused) return false;
    switch (kind) {
      case 'client-cut':
        return this.#cutOff(client, this.#options.cluster.servers, forMs);
      case 'client-paused':
        return this.#pause(client, forMs);
      case 'client-moved':
        network.move(life);
        return true;
      case 'client-asleep':
        events.sleep(life);
        return this.#revertAfter(forMs, () => {
          if (fault.moves) network.move(life);
          events.resume(life);
        });
      default:
        client.kill();
        return this.#revertAfter(forMs, () => client.start());
    }
  }

  #fillDisk(disk: Disk, forMs: number): void {
    disk.capacityBytes = disk.usedBytes + 512;
    this.#revertAfter(forMs, () => {
      disk.capacityBytes = Number.POSITIVE_INFINITY;
    });
  }

  /** Whether the voters are known and have their disks. */
  get isSettled(): boolean {
    return this.#changesInFlight === 0 && this.#areDisksIntact();
  }

  /** Whether the cluster can survive the loss of this disk: all other disks are intact, and a quorum remains. */
  canLoseDisk(victim: ServerProcess): boolean {
    const raft = this.#options.cluster.elected?.raft;
    if (raft === undefined || !this.isSettled || !this.#options.canSpare(victim)) return false;
    if (findMember(raft.configuration, victim.node) === null) return true;
    // A learner counts too, because the leader may promote it before it learns of the lost disk.
    const voters = new Set(votersOf(raft.configuration).map((voter) => voter.node));
    return voters.add(victim.node).size >= 3;
  }

  /** Whether every voter has the disk recorded in the configuration, and the latest configuration is committed. */
  #areDisksIntact(): boolean {
    const raft = this.#options.cluster.elected?.raft;
    if (raft === undefined || raft.log.configurationIndex > raft.commitIndex) return false;
    return votersOf(raft.configuration).every((voter) =>
      this.#options.cluster.servers.some(
        (host) => host.node === voter.node && host.diskId === voter.storageId,
      ),
    );
  }
}

/**
 * A backlog lets heartbeats through, which the network recognizes by the size of their encrypted datagrams. The
 * session activity shares those datagrams, so it is lost while a backlog lasts.
 */
export function dropActivityDuringBacklog(endpoint: Endpoint, { backlogs }: Network): void {
  const send = endpoint.send.bind(endpoint);
  endpoint.send = (to, message, onSettled) => {
    const decoded = backlogs.size === 0 ? null : decodePeerMessage(message);
    return !(decoded?.ok === true && decoded.value.type === 'activity') && send(to, message, onSettled);
  };
}
