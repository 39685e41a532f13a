// A few Raft instances whose messages, writes and ticks happen only when the test says so. Nothing is random: an
// election timeout is exactly T. Use it for cases that random runs rarely hit, and for the sections of the paper.

import { strict as assert } from 'node:assert';
import { utf8Text } from '#core/base/bytes.ts';
import { type Configuration, encodeConfiguration, type Member } from '#core/raft/configuration.ts';
import type { Ready } from '#core/raft/interface.ts';
import type { RaftBody, RaftMessage } from '#core/raft/messages.ts';
import { Raft } from '#core/raft/raft.ts';
import type { HardState, LogEntry, ServerId } from '#core/raft/types.ts';

export const T = 100;
const TIMING = { electionTimeoutMs: T, heartbeatMs: 30, voteWriteMs: 10, staggerMs: 25, stallMsMax: 0 };

interface Write {
  readonly hardState: HardState | null;
  readonly entries: readonly LogEntry[];
  readonly followers: RaftMessage[];
}

interface Actor {
  id: ServerId;
  raft: Raft;
  hardState: HardState;
  entries: LogEntry[];
  writes: Write[];
  /** Writes wait for `persist`. */
  slow: boolean;
  readonly applied: string[];
  readonly confirmed: number[];
  readonly abandoned: number[];
}

/**
 * A pattern is `a>b`, where `*` means any server, or `a,b,c` for all messages among these servers. A space and a
 * message type may follow.
 */
function matches(pattern: string, { from, to, body }: RaftMessage): boolean {
  const [way = '*', type] = pattern.split(' ');
  const among = way.split(',');
  const typeFits = type === undefined || type === body.type;
  if (among.length > 1) return typeFits && among.includes(from.node) && among.includes(to);
  const [sender = '*', receiver = '*'] = way.split('>');
  const fits = (wanted: string, name: string) => wanted === '*' || wanted === name;
  return fits(sender, from.node) && fits(receiver, to) && typeFits;
}

export class Stage {
  now = 1_000;
  readonly actors = new Map<string, Actor>();
  mail: RaftMessage[] = [];
  /** Called with the output of each server. */
  onReady: (name: string, ready: Ready) => void = () => {};
  readonly #configuration: Configuration;
  readonly #overrides: Partial<ConstructorParameters<typeof Raft>[0]>;

  /** A name that ends in `?` is a learner. The others are voters. */
  constructor(names: readonly string[], overrides: Partial<ConstructorParameters<typeof Raft>[0]> = {}) {
    this.#overrides = overrides;
    const members = names.map((name): Member => {
      const node = name.replace('?', '');
      return { node, storageId: `${node}-1`, address: `${node}:1`, voter: name === node };
    });
    this.#configuration = { clusterId: '', clusterName: '', version: 1, members };
    for (const { node } of members) this.add(node);
  }

  /** Adds a server with the cluster's first entry on its disk, or with an empty disk. */
  add(node: string, options: { readonly empty?: boolean } = {}): void {
    const data = encodeConfiguration(this.#configuration);
    const first: LogEntry = { index: 1, term: 1, type: 'configuration', data };
    const isEmpty = options.empty === true;
    const hardState = { term: isEmpty ? 0 : 1, votedFor: null, commitIndex: 0 };
    const entries = isEmpty ? [] : [first];
    const id = { node, storageId: `${node}-${isEmpty ? 2 : 1}` };
    const raft = this.#raft(id, { hardState, entries });
    const lists = { writes: [], applied: [], confirmed: [], abandoned: [] };
    this.actors.set(node, { id, raft, hardState, entries, slow: false, ...lists });
  }

  #raft(self: ServerId, disk: Pick<Actor, 'hardState' | 'entries'>): Raft {
    const raft = new Raft({
      self,
      versionMax: 1,
      snapshotIndex: 0,
      snapshotTerm: 0,
      timing: TIMING,
      now: this.now,
      hardState: disk.hardState,
      entries: [...disk.entries],
      entropy: { fraction: () => 0 },
      configuration: { ...this.#configuration, members: [] },
      ...this.#overrides,
    });
    // A server's succession rules choose the voter.
    raft.onQuorumLoss = () => {
      const other = raft.configuration.members.find(({ node, voter }) => voter && node !== self.node);
      if (other !== undefined) raft.transferTo(other.node, this.now, { atOnce: true });
    };
    return raft;
  }

  actor(name: string): Actor {
    const actor = this.actors.get(name);
    assert(actor !== undefined, `no server is named ${name}`);
    return actor;
  }

  raft(name: string): Raft {
    return this.actor(name).raft;
  }

  /** Processes Ready; without `slow` a write is durable at once. */
  pump(name: string): void {
    const actor = this.actor(name);
    for (let round = 0; round < 20; round++) {
      const ready = actor.raft.ready(this.now);
      this.#take(actor, ready);
      this.onReady(name, ready);
      if (!actor.slow) this.persist(name);
      const { entries, messages, committed, hardState } = ready;
      if (hardState === null && entries.length + messages.length + committed.length === 0) return;
    }
    assert.fail(`${name} never becomes idle`);
  }

  #take(actor: Actor, ready: Ready): void {
    const { hardState, entries, messages } = ready;
    const followers = messages.filter((one) => one.followsWrite).map((one) => one.message);
    if (hardState !== null || entries.length > 0) actor.writes.push({ hardState, entries, followers });
    else if (actor.writes.length > 0) actor.writes.at(-1)?.followers.push(...followers);
    else this.mail.push(...followers);
    this.mail.push(...messages.filter((one) => !one.followsWrite).map((one) => one.message));
    for (const entry of ready.committed) if (entry.type === 'command') actor.applied.push(textOf(entry));
    actor.confirmed.push(...ready.confirmed.map(({ id }) => id));
    actor.abandoned.push(...ready.abandoned.map(({ id }) => id));
  }

  /** Makes the oldest `count` writes durable, by default all of them. */
  persist(name: string, count = Number.POSITIVE_INFINITY): void {
    const actor = this.actor(name);
    for (let left = count; left > 0 && actor.writes.length > 0; left--) {
      const { hardState, entries, followers } = actor.writes.shift() as Write;
      if (hardState !== null) actor.hardState = hardState;
      for (const entry of entries) actor.entries.splice(entry.index - 1, Infinity, entry);
      const last = actor.entries.at(-1);
      const news = { index: last?.index ?? 0, entryTerm: last?.term ?? 0, term: actor.hardState.term };
      actor.raft.persisted(news, this.now);
      this.mail.push(...followers);
    }
  }

  /** Restarts the server from its durable state. */
  restart(name: string): void {
    const actor = this.actor(name);
    actor.writes = [];
    actor.applied.length = 0;
    actor.raft = this.#raft(actor.id, actor);
  }

  /** Delivers the matching messages that are queued now, and returns their number. Replies stay queued. */
  deliver(pattern = '*'): number {
    const fitting = this.take(pattern);
    for (const message of fitting) this.hand(message);
    return fitting.length;
  }

  hand(message: RaftMessage): void {
    this.raft(message.to).step(message, this.now);
    this.pump(message.to);
  }

  /** Takes the matching messages out of the queue. They are lost unless the test delivers them later. */
  take(pattern = '*'): RaftMessage[] {
    const fitting = this.mail.filter((message) => matches(pattern, message));
    this.mail = this.mail.filter((message) => !matches(pattern, message));
    return fitting;
  }

  /** Delivers messages until no matching one is left. */
  settle(pattern = '*'): void {
    for (let round = 0; round < 100; round++) if (this.deliver(pattern) === 0) return;
    assert.fail('the message queue never drains');
  }

  /** Delivers to `to` a fabricated message from `from`. */
  say(from: string, to: string, term: number, body: RaftBody): void {
    this.hand({ from: this.actor(from).id, to, term, body });
  }

  tick(name: string): void {
    this.raft(name).tick(this.now);
    this.pump(name);
  }

  /** Advances the clock by more than T without messages, and ticks `name` first. Its messages stay queued. */
  timeout(name: string): void {
    this.now += 2 * T + 1;
    this.tick(name);
  }

  /** Elects `name` with the votes of the servers that it can reach. */
  elect(name: string, pattern = '*'): void {
    // A server that was partitioned must first learn the newer term, so it may need several attempts.
    for (let tries = 3; tries > 0 && this.raft(name).role !== 'leader'; tries--) {
      this.timeout(name);
      this.settle(pattern);
    }
    assert.equal(this.raft(name).role, 'leader', `${name} leads`);
  }

  propose(name: string, text: string): number | string {
    const result = this.raft(name).propose('command', new TextEncoder().encode(text));
    this.pump(name);
    return result;
  }

  /** One line: role, term, log as `term:text`, how much of it is committed and durable. */
  describe(name: string): string {
    const { raft } = this.actor(name);
    const log = raft.log.slice(1, raft.log.lastIndex + 1).map((entry) => `${entry.term}:${textOf(entry)}`);
    const { role, term, commitIndex, durableIndex } = raft;
    return `${name} ${role} term ${term}, log ${log.join(' ')}, durable ${durableIndex}, committed ${commitIndex}`;
  }
}

function textOf(entry: LogEntry): string {
  if (entry.type === 'command') return utf8Text(entry.data) ?? '?';
  return entry.type === 'no-op' ? '-' : 'members';
}
