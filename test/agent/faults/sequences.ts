// Seeded sequences of adding, clearing, expiry, agent restarts and interference by another program, with real agents
// and the real kernel. After each step, the lists, the metrics and probe traffic must agree with a model. At the end,
// the kernel must be as it was.

import { deepStrictEqual } from 'node:assert';
import { randomInt } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { Prng } from '#core/base/prng.ts';
import { createNamespaces, KernelNetwork } from '../../support/kernel-network.ts';
import { eventually, type Teardown } from '../../support/processes.ts';
import { isSearch } from '../../support/scale.ts';
import { actsOn, DELAY_MS, expectedLines, linksOf, observedLines, type Part } from './fault-model.ts';
import { startGuestKernel } from './guest-kernel.ts';

/** A search draws a fresh seed, which BRAMBLE_TEST_SEED replays. */
const SEED = Number(process.env.BRAMBLE_TEST_SEED ?? (isSearch ? randomInt(2 ** 31) : 1));

export interface SequenceOptions {
  readonly backend: 'nft' | 'tc';
  readonly subnet: number;
  /** A round has ten steps in random order, with each kind of step among them. */
  readonly rounds: number;
}

const onTables = (command: string): string =>
  `nft list tables | while read _ table; do nft "${command}"; done`;
const onLeaves = (command: string): string =>
  `tc qdisc show dev eth0 | grep netem | while read _ _ _ _ band _; do tc qdisc ${command}; done`;

const BACKENDS = {
  nft: {
    kinds: ['partition'],
    state: 'nft list ruleset',
    interference: [
      'nft flush ruleset',
      onTables('flush table $table'),
      onTables('flush set $table in4; flush set $table out4'),
      onTables('insert rule $table input accept; insert rule $table output accept'),
      onTables('add table $table { flags dormant; }'),
    ],
  },
  tc: {
    kinds: ['delay', 'delay', 'loss', 'duplicate', 'partition'],
    state: 'tc qdisc show; tc filter show dev eth0',
    interference: [
      'tc qdisc del dev eth0 root',
      'tc filter del dev eth0 parent b7a:',
      onLeaves('del dev eth0 parent $band'),
      onLeaves('change dev eth0 parent $band netem delay 1ms'),
      onLeaves('replace dev eth0 parent $band pfifo'),
    ],
  },
} as const;

const RESTARTS = ['with its guard', 'SIGKILL', 'SIGTERM'] as const;

const AMOUNTS = {
  partition: {},
  loss: { percent: 100 },
  duplicate: { percent: 100 },
  delay: { delayMs: DELAY_MS },
};

/** Rejects with the steps so far and the difference. */
export async function runSequence(t: Teardown, options: SequenceOptions): Promise<void> {
  const { backend, subnet } = options;
  const { inGuest, wrapper } = backend === 'tc' ? await startGuestKernel(t) : { inGuest: [], wrapper: [] };
  // Two clusters share the machines, one of which has two addresses.
  const first = await KernelNetwork.start(t, { subnet, agents: [1, 2, 3], wildcardNode: 2, wrapper });
  if (backend === 'tc') createNamespaces(first, inGuest);
  const sequence = new Sequence([first, await first.secondCluster()], inGuest, options);
  await sequence.run().catch((error: Error) => {
    throw new Error([...sequence.log, `seed ${SEED}: ${error.message}`].join('\n'));
  });
}

class Sequence {
  readonly log: string[] = [];
  readonly #clusters: readonly KernelNetwork[];
  readonly #machines: KernelNetwork;
  readonly #probePrefix: readonly string[];
  readonly #options: SequenceOptions;
  readonly #random: Prng;
  #parts: (Part & { readonly id: string })[] = [];

  constructor(clusters: readonly KernelNetwork[], probePrefix: readonly string[], options: SequenceOptions) {
    this.#clusters = clusters;
    this.#machines = clusters[0]!;
    this.#probePrefix = probePrefix;
    this.#options = options;
    this.#random = new Prng(SEED);
  }

  async run(): Promise<void> {
    const { backend, rounds } = this.#options;
    const kernels = () =>
      this.#machines.options.nodes.map((node) =>
        this.#machines.on(node, 'sh', '-c', BACKENDS[backend].state),
      );
    const before = kernels();
    const add = () => this.#add(3_600);
    const interfere = () => this.#interfere();
    for (let round = 0; round < rounds; round++) {
      const deck = [
        ...[add, add, add, add, interfere, interfere, interfere],
        () => this.#expire(),
        () => this.#clear({ isById: round % 2 === 0 }),
        () => this.#restart(RESTARTS[round % RESTARTS.length]!),
      ];
      while (deck.length > 0) {
        await (this.#parts.length === 0 ? add : deck.splice(this.#random.between(0, deck.length), 1)[0]!)();
        await this.#agree();
      }
    }
    for (const cluster of this.#clusters) await this.#clearAll(cluster);
    deepStrictEqual(kernels(), before);
    await this.#agree();
  }

  async #agree(blockedNode: number | null = null): Promise<void> {
    const expected = expectedLines(this.#clusters, this.#parts, blockedNode);
    let observed: string[] = [];
    await eventually(async () => {
      observed = await observedLines(this.#clusters, this.#probePrefix);
      return isDeepStrictEqual(observed, expected);
    }, 'lists, metrics and traffic agree').catch((error: Error) => {
      const without = (all: string[], some: string[]) =>
        all.filter((line) => !some.includes(line)).join('; ');
      throw new Error(
        `${error.message}\nmissing: ${without(expected, observed)}\nextra: ${without(observed, expected)}`,
      );
    });
  }

  /** Draws a request, and returns it with the entries that the agents must list for it. */
  #draw(): { request: Part; parts: Part[] } {
    const [random, { backend }] = [this.#random, this.#options];
    const cluster = random.pick([this.#machines, ...this.#clusters]);
    const { nodes, agents } = cluster.options;
    const node = random.pick(agents);
    const others = nodes.filter((other) => other !== node);
    const peer = random.pick([null, ...others]);
    const needsMissingAgents = backend === 'tc' && agents.length < nodes.length;
    const direction = needsMissingAgents ? 'out' : random.pick(['in', 'out', 'both'] as const);
    const request = { cluster, node, peer, direction, kind: random.pick(BACKENDS[backend].kinds) };
    if (backend === 'nft') return { request, parts: [request] };
    const senders = direction === 'out' ? [] : peer === null ? others : [peer];
    const ends = [
      ...(direction === 'in' ? [] : [{ node, peer }]),
      ...senders.map((sender) => ({ node: sender, peer: node })),
    ];
    return { request, parts: ends.map((end) => ({ ...request, ...end, direction: 'out' })) };
  }

  async #add(ttlSeconds: number): Promise<void> {
    const { request, parts } = this.#draw();
    const { cluster, kind, node, peer, direction } = request;
    const body = {
      kind,
      node: `n${node}`,
      peer: peer && `n${peer}`,
      direction,
      ttlSeconds,
      ...AMOUNTS[kind],
    };
    const meets = (test: (part: Part, other: Part) => boolean): boolean =>
      parts.some((part) => this.#parts.some((other) => other.node === part.node && test(part, other)));
    const isTaken = meets(
      (part, other) =>
        other.cluster === cluster &&
        other.kind === kind &&
        linksOf(cluster).some(({ from, to }) => actsOn(part, from, to) && actsOn(other, from, to)),
    );
    const mixesDuplicates = meets((_, other) => [kind, other.kind].includes('duplicate'));
    // Clearing one of three such faults can leave two that netem cannot combine, which the model does not describe.
    const isCrowded = meets((part) => this.#parts.filter((other) => other.node === part.node).length > 1);
    if (mixesDuplicates && isCrowded && ttlSeconds >= 60) return this.#add(2);
    this.log.push(`add to ${cluster.options.port}: ${Object.values(body).map(String).join(' ')}`);
    const added = await cluster.add(body, this.#random.pick(cluster.options.agents)).catch((error: Error) => {
      const isDue =
        (isTaken && /already has one/.test(error.message)) ||
        (mixesDuplicates && /duplicat(e cannot|ing)/.test(error.message));
      // On a busy machine, a short fault may expire before it is applied.
      if (!isDue && !(ttlSeconds < 60 && /ended immediately/.test(error.message))) throw error;
      this.log.push('refused');
    });
    if (added === undefined) return;
    deepStrictEqual({ isTaken, backend: added.hand }, { isTaken: false, backend: this.#options.backend });
    if (ttlSeconds >= 60) this.#parts.push(...parts.map((part) => ({ ...part, id: added.id })));
  }

  /** Adds a fault that expires. A few draws usually find a link that accepts it. */
  async #expire(): Promise<void> {
    for (let draw = 0; draw < 5; draw++) {
      await this.#add(2);
      if (this.log.at(-1) !== 'refused') return;
    }
  }

  async #clear({ isById }: { isById: boolean }): Promise<void> {
    const { cluster, id, node, kind } = this.#random.pick(this.#parts);
    // The agent may not have noticed the interference yet.
    if (this.#random.chance(0.5)) this.#run(node, BACKENDS[this.#options.backend].interference[0]);
    if (!isById) return this.#clearAll(cluster);
    this.log.push(`clear ${id}, a ${kind}`);
    await cluster.clear(id, this.#random.pick(cluster.options.agents));
    this.#parts = this.#parts.filter((part) => part.id !== id);
  }

  async #clearAll(cluster: KernelNetwork): Promise<void> {
    this.log.push(`clear all of ${cluster.options.port}`);
    for (const node of cluster.options.agents) await cluster.clear(undefined, node);
    this.#parts = this.#parts.filter((part) => part.cluster !== cluster);
  }

  async #restart(how: (typeof RESTARTS)[number]): Promise<void> {
    const { cluster, node } = this.#random.pick(this.#parts);
    this.log.push(`restart n${node} of ${cluster.options.port}: ${how}`);
    await (how === 'with its guard' ? cluster.killAgentAndGuard(node) : cluster.killAgent(node, how));
    await cluster.startAgent(node);
    this.#parts = this.#parts.filter((part) => part.cluster !== cluster || part.node !== node);
  }

  async #interfere(): Promise<void> {
    const { node } = this.#random.pick(this.#parts);
    const { backend } = this.#options;
    if (backend === 'nft' || this.#random.chance(0.8))
      return this.#run(node, this.#random.pick(BACKENDS[backend].interference));
    this.#run(node, 'tc qdisc replace dev eth0 root handle 5: pfifo');
    await this.#agree(node);
    this.#run(node, 'tc qdisc del dev eth0 root');
  }

  #run(node: number, script: string): void {
    this.log.push(`interfere on n${node}: ${script}`);
    this.#machines.on(node, 'sh', '-c', script);
  }
}
