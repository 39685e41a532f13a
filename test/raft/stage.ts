// A few Rafts whose every message, write and tick happens when the test says so. Chance is fixed: an election timeout is
// exactly T. For what a random run finds only now and then, and for the paper's sections one by one.

import { strict as assert } from 'node:assert';
import { utf8Text } from '#core/base/bytes.ts';
import { type Configuration, encodeConfiguration, type Member } from '#core/raft/configuration.ts';
import type { Ready } from '#core/raft/interface.ts';
import type { RaftBody, RaftMessage } from '#core/raft/messages.ts';
import { Raft } from '#core/raft/raft.ts';
import type { HardState, LogEntry, ServerId } from '#core/raft/types.ts';

export const T = 100;
const TIMING = { electionTimeoutMs: T, heartbeatMs: 30, voteWriteMs: 10 };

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

/** `a>b`, with `*` for anybody, or `a,b,c` for all among these; perhaps a kind of message behind a space. */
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
  readonly #configuration: Configuration;

  /** Voters, and learners with a `?` behind their names. */
  constructor(names: readonly string[]) {
    const members = names.map((name): Member => {
      const node = name.replace('?', '');
      return { node, storageId: `${node}-1`, address: `${node}:1`, voter: name === node };
    });
    this.#configuration = { clusterId: '', clusterName: '', version: 1, members };
    for (const { node } of members) this.add(node);
  }

  /** A server with the cluster's first entry on its disk; or one with an empty disk. */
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
    return new Raft({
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
    });
  }

  actor(name: string): Actor {
    const actor = this.actors.get(name);
    assert(actor !== undefined, `nobody is called ${name}`);
    return actor;
  }

  raft(name: string): Raft {
    return this.actor(name).raft;
  }

  /** Does what Raft asks for; without `slow` a write is durable at once. */
  pump(name: string): void {
    const actor = this.actor(name);
    for (let round = 0; round < 20; round++) {
      const ready = actor.raft.ready(this.now);
      this.#take(actor, ready);
      if (!actor.slow) this.persist(name);
      const { entries, messages, committed, hardState } = ready;
      if (hardState === null && entries.length + messages.length + committed.length === 0) return;
    }
    assert.fail(`${name} never comes to rest`);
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

  /** The oldest writes become durable, all of them or so many. */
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

  /** The process ends and starts again with what was durable. */
  restart(name: string): void {
    const actor = this.actor(name);
    actor.writes = [];
    actor.applied.length = 0;
    actor.raft = this.#raft(actor.id, actor);
  }

  /** Hands over what is on its way now and fits; what that gives rise to stays in the mail. Returns how many there were. */
  deliver(pattern = '*'): number {
    const fitting = this.take(pattern);
    for (const message of fitting) this.hand(message);
    return fitting.length;
  }

  hand(message: RaftMessage): void {
    this.raft(message.to).step(message, this.now);
    this.pump(message.to);
  }

  /** Takes messages out of the mail: lost, unless the test hands them over later. */
  take(pattern = '*'): RaftMessage[] {
    const fitting = this.mail.filter((message) => matches(pattern, message));
    this.mail = this.mail.filter((message) => !matches(pattern, message));
    return fitting;
  }

  /** Delivers until nothing that fits is on its way. */
  settle(pattern = '*'): void {
    for (let round = 0; round < 100; round++) if (this.deliver(pattern) === 0) return;
    assert.fail('the messages never come to an end');
  }

  /** Says something as if it came from somebody. */
  say(from: string, to: string, term: number, body: RaftBody): void {
    this.hand({ from: this.actor(from).id, to, term, body });
  }

  tick(name: string): void {
    this.raft(name).tick(this.now);
    this.pump(name);
  }

  /** Nobody was heard for longer than T, and `name` is the first to notice. What it sends waits to be delivered. */
  timeout(name: string): void {
    this.now += 2 * T + 1;
    this.tick(name);
  }

  /** `name` is elected by all whom it can reach. */
  elect(name: string, pattern = '*'): void {
    // Who was away learns of a newer term first.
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
