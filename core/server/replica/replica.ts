/**
 * This server's copy of the replicated state, and all that keeps it the same as the others': Raft, what it writes and
 * sends, snapshots, the other servers, and the members.
 *
 * Raft steps when a message, a durable write or a timer reaches it. `pump` then does what Raft asks for: it writes, sends
 * and applies until Raft asks for nothing more.
 *
 * Invariants: an entry is applied once, in order, and only when it is committed; a message that tells of a write leaves
 * only after that write is durable.
 */

import { assert } from '../../base/assert.ts';
import { CLUSTER_VERSION, ClusterVersionError } from '../../base/cluster-version.ts';
import { SNAPSHOT_AFTER_ENTRIES } from '../../base/limits.ts';
import type { Configuration } from '../../raft/configuration.ts';
import { isEmpty } from '../../raft/interface.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import type { Raft } from '../../raft/raft.ts';
import type { LogEntry, ServerId } from '../../raft/types.ts';
import type { Command, Effects } from '../../state-machine/commands.ts';
import type { Machine } from '../../state-machine/machine.ts';
import type { Durable } from '../../storage/interface.ts';
import type { Remote } from '../../transport/interface.ts';
import { decodeCommand } from '../../wire/command-codec.ts';
import type { Counters } from '../counters.ts';
import type { Patience } from '../pause-aware-clock.ts';
import type { ServerOptions } from '../server-options.ts';
import type { Telemetry } from '../telemetry.ts';
import { Alarm } from './alarm.ts';
import { Confirmations, type Confirmed } from './confirmations.ts';
import { Room } from './disk-admission.ts';
import { Housekeeping } from './housekeeping.ts';
import { recoveredRaft, snapshotMachine } from './initial-state.ts';
import { Membership } from './membership.ts';
import type { Replicated } from './offer.ts';
import { Outbox } from './outbox.ts';
import { PeerService } from './peer-service.ts';
import { Peers } from './peers.ts';
import { Policy } from './policy.ts';
import { Proposals, type Proposed } from './proposals.ts';
import { handOver } from './shutdown-transfer.ts';
import { Snapshots } from './snapshots.ts';
import { Ticker } from './ticker.ts';
import { Notebook } from './trace-buffer.ts';

/** What the replica tells the server's other parts, at the moment at which it happens. */
export interface ReplicaEvents {
  /** This server leads, and has applied the first entry of its own term. */
  readonly onLeading: (index: number) => void;
  readonly onApplied: (index: number, term: number, command: Command, effects: Effects) => void;
  /** An entry without a command is applied. */
  readonly onPassed: () => void;
  /** Raft has stepped, so another server may lead now. */
  readonly onStepped: () => void;
  /** This server is about to hand over or to stop: the last chance to propose a command. */
  readonly onLeaving: () => void;
}

export interface ReplicaOptions {
  readonly server: ServerOptions;
  readonly counters: Counters;
  readonly telemetry: Telemetry;
  readonly patience: Patience;
  readonly events: ReplicaEvents;
  /** Has the server take a turn soon. */
  readonly schedule: () => void;
  /** Takes a turn now, so that Raft sees what has arrived before its timer ticks. */
  readonly turn: () => void;
}

export class Replica {
  readonly raft: Raft;
  readonly peers: Peers;
  readonly membership: Membership;
  readonly snapshots: Snapshots;
  readonly policy: Policy;
  readonly notebook: Notebook;
  readonly #options: ReplicaOptions;
  readonly #self: ServerId;
  readonly #peerService: PeerService;
  readonly #room: Room;
  readonly #outbox: Outbox;
  readonly #proposals: Proposals;
  readonly #confirmations: Confirmations;
  readonly #ticker: Ticker;
  readonly #repeats: Alarm;
  readonly #housekeeping: Housekeeping;
  #machine: Machine;
  #appliedIndex: number;
  #valueBytesWritten = 0;
  #isStopping = false;
  #hasEnded = false;

  constructor(options: ReplicaOptions) {
    this.#options = options;
    const { server, counters, telemetry, patience } = options;
    const { storage, clock, logger, node, endpoint } = server;
    const { recovered } = storage;
    const self = { node, storageId: recovered.storageId };
    this.#self = self;
    const { replayed = null } = server;
    assert((replayed === null) === (recovered.backlog === undefined), 'a backlog must be replayed first');
    this.#machine = replayed?.takeMachine() ?? snapshotMachine(recovered);
    this.#appliedIndex = replayed?.index ?? recovered.snapshot?.index ?? 0;
    const raft = recoveredRaft({
      node,
      recovered,
      replayed,
      founding: server.founding,
      clusterId: server.clusterId,
      clusterName: server.clusterName,
      entropy: server.entropy,
      versionMax: server.versionMax ?? CLUSTER_VERSION,
      now: clock.now(),
    });
    this.raft = raft;
    this.notebook = new Notebook(raft, clock.now());
    this.peers = new Peers({
      self,
      endpoint,
      clock: patience,
      counters,
      configuration: () => raft.configuration,
      home: server.home ?? (() => null),
    });
    const { stallLimitMs } = server;
    const { onLeaving } = options.events;
    const limit = stallLimitMs === undefined ? {} : { stallLimitMs };
    this.policy = new Policy({ self, raft, storage, clock, patience, logger, onLeaving, ...limit });
    const { policy } = this;
    this.membership = new Membership({ self: node, raft, policy, clock, patience, logger });
    const room = this.#makeRoom();
    this.#room = room;
    this.snapshots = this.#makeSnapshots();
    this.#peerService = this.#makePeerService();
    this.#outbox = new Outbox(storage, (message) => this.#send(message));
    this.#proposals = new Proposals({
      raft,
      policy,
      room,
      storage,
      telemetry,
      isStopping: () => this.#isStopping,
    });
    this.#confirmations = new Confirmations(raft);
    this.#ticker = new Ticker(clock, { nextAt: () => raft.nextTickAt, tick: () => this.#tick() });
    this.#repeats = new Alarm(clock, { dueAt: () => raft.repeatAt, ring: () => this.pump() });
    this.#housekeeping = this.#makeHousekeeping();
    storage.setRetentionSource({
      version: () => raft.log.configurationAt(this.#appliedIndex).version,
      keep: (log) => this.#machine.keeps.get(log),
    });
    storage.onDurable((durable) => this.#onDurable(durable));
  }

  #makeHousekeeping(): Housekeeping {
    const { storage, clock } = this.#options.server;
    const { raft, policy, peers, snapshots, membership } = this;
    return new Housekeeping({
      raft,
      storage,
      clock,
      policy,
      room: this.#room,
      ticker: this.#ticker,
      peers,
      snapshots,
      membership,
      peerService: this.#peerService,
      pump: () => this.pump(),
    });
  }

  #makeRoom(): Room {
    const { storage, clock } = this.#options.server;
    return new Room({
      self: this.#self,
      raft: this.raft,
      storage,
      clock,
      appliedIndex: () => this.#appliedIndex,
      send: (to, message) => this.peers.send(to, message),
    });
  }

  #makeSnapshots(): Snapshots {
    const { server, patience } = this.#options;
    return new Snapshots({
      self: this.#self,
      raft: this.raft,
      policy: this.policy,
      room: this.#room,
      storage: server.storage,
      clock: server.clock,
      patience,
      logger: server.logger,
      afterEntries: server.snapshotAfterEntries ?? SNAPSHOT_AFTER_ENTRIES,
      send: (to, message, onOver) => this.peers.send(to, message, onOver),
      machine: () => this.#machine,
      appliedIndex: () => this.#appliedIndex,
      valueBytesWritten: () => this.#valueBytesWritten,
      pump: () => this.pump(),
      supports: (configuration) => this.#supports(configuration),
      replace: ({ machine, ...snapshot }) => {
        this.#machine = machine;
        this.#appliedIndex = snapshot.index;
        this.raft.install(snapshot);
      },
      shrink: (partOf) => {
        this.#machine = partOf(this.#machine);
      },
      hasEnded: () => this.#hasEnded,
      onFatal: server.onFatal,
    });
  }

  #makePeerService(): PeerService {
    const { server, patience, counters } = this.#options;
    return new PeerService({
      self: this.#self,
      address: server.address,
      clusterName: server.clusterName,
      clusterId: server.clusterId,
      contacts: server.contacts,
      raft: this.raft,
      peers: this.peers,
      policy: this.policy,
      room: this.#room,
      snapshots: this.snapshots,
      notebook: this.notebook,
      endpoint: server.endpoint,
      clock: server.clock,
      patience,
      logger: server.logger,
      counters,
    });
  }

  get machine(): Machine {
    return this.#machine;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get isAnyDiskShort(): boolean {
    return this.#room.isAnyShort;
  }

  /** How late this server's timers ring. */
  get lagMs(): number {
    return this.#ticker.lagMs;
  }

  /** The server is about to end, and takes no more requests. */
  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** From here on this server steps and writes nothing. */
  get hasEnded(): boolean {
    return this.#hasEnded;
  }

  /** What the service may ask of this replica. */
  get offer(): Replicated {
    return {
      machine: () => this.#machine,
      appliedIndex: () => this.#appliedIndex,
      version: () => this.#proposals.version,
      propose: (command, growing) => this.#propose(command, growing),
      confirm: (done) => this.#confirm(done),
    };
  }

  start(): void {
    this.#housekeeping.run();
  }

  receive(remote: Remote, message: Uint8Array): void {
    this.#peerService.receive(remote, message);
  }

  /** Does what Raft asks for until it asks for nothing more. */
  pump(): void {
    if (this.#hasEnded) return;
    const { server, events } = this.#options;
    for (;;) {
      const now = server.clock.now();
      const ready = this.raft.ready(now);
      this.notebook.look(now);
      this.#outbox.put(ready);
      for (const entry of ready.committed) if (!this.#hasEnded) this.#apply(entry);
      this.#confirmations.settle(ready);
      for (const node of ready.snapshots) this.snapshots.offer(node);
      events.onStepped();
      if (isEmpty(ready)) break;
    }
    server.endpoint.flush();
    this.#ticker.schedule();
    this.#repeats.look();
  }

  #send(message: RaftMessage): void {
    this.notebook.note('sent', message, this.#options.server.clock.now());
    this.peers.sendRaft(message);
  }

  #onDurable({ write, index, term: entryTerm }: Durable): void {
    const { clock, endpoint } = this.#options.server;
    const term = this.#outbox.durable(write);
    this.raft.persisted({ term, index, entryTerm }, clock.now());
    // The leader waits for these acknowledgements, so they leave before this server applies anything.
    endpoint.flush();
    this.pump();
    this.snapshots.saveIfDue();
  }

  #tick(): void {
    if (this.#hasEnded) return;
    this.#options.turn();
    this.raft.tick(this.#options.server.clock.now());
    this.pump();
  }

  #propose(command: Command, growing: boolean): Proposed {
    const proposed = this.#proposals.propose(command, growing);
    if ('index' in proposed) this.#options.schedule();
    return proposed;
  }

  #confirm(done: Confirmed): void {
    if (this.#confirmations.ask(done)) this.#options.schedule();
  }

  /** Returns false and ends this server if the cluster's version is too new for this program. */
  #supports({ version }: Configuration): boolean {
    const { versionMax } = this.raft;
    if (version <= versionMax) return true;
    this.#options.server.onFatal(new ClusterVersionError(version, versionMax));
    this.#hasEnded = true;
    return false;
  }

  #apply(entry: LogEntry): void {
    const { index, term } = entry;
    const { server, events } = this.#options;
    assert(index === this.#appliedIndex + 1, () => `entry ${index} does not follow ${this.#appliedIndex}`);
    if (entry.type !== 'command') {
      if (!this.#supports(this.raft.log.configurationAt(index))) return;
      this.#appliedIndex = index;
      events.onPassed();
      const isOwn = term === this.raft.term && this.raft.role === 'leader';
      if (entry.type === 'no-op' && isOwn) this.#lead(index);
      return;
    }
    const decoded = decodeCommand(entry.data);
    assert(decoded.ok, () => `entry ${index} cannot be read`);
    const command = decoded.value;
    const effects = this.#machine.apply({ index, term, command });
    this.#appliedIndex = index;
    server.storage.applyFiles(effects.files, index);
    for (const { value } of effects.kvChanges) this.#valueBytesWritten += value?.length ?? 0;
    events.onApplied(index, term, command, effects);
  }

  #lead(index: number): void {
    this.#options.events.onLeading(index);
    if (this.#machine.index === 0) this.#proposals.bootstrap(this.#options.server.files);
  }

  /** Hands the leadership over, and from then on admits no commands. */
  async resign(): Promise<void> {
    const { raft, policy } = this;
    const { server, events } = this.#options;
    events.onLeaving();
    await handOver({ raft, policy, clock: server.clock, pump: () => this.pump() });
    events.onLeaving();
    this.#isStopping = true;
    this.pump();
  }

  /** Steps and writes nothing more. Acknowledgements of what becomes durable still leave. */
  end(): void {
    this.#ticker.cancel();
    this.#housekeeping.stop();
    this.#repeats.cancel();
    this.#hasEnded = true;
  }
}
