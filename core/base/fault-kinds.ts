/**
 * The table of injectable faults: each kind's parameters and labels, and how the kernel, the server's traffic shaper
 * and the simulator implement it. The server, the agent, the command line, the console, `bramble chaos` and the
 * simulator all read this table.
 *
 * Invariants:
 * - The wire format encodes a kind by its position among the network and disk kinds, so append new kinds at the end.
 * - This file imports only types, because it is bundled into the console.
 */

import type { Prng } from './prng.ts';

export type Parameter = 'delayMs' | 'jitterMs' | 'percent' | 'kilobitsPerSecond';

/** The lowest and the highest value that the agent accepts for each parameter. */
export const PARAMETER_RANGES: Readonly<Record<Parameter, readonly [number, number]>> = {
  delayMs: [1, 60_000],
  jitterMs: [0, 60_000],
  percent: [0.01, 100],
  kilobitsPerSecond: [8, 10_000_000],
};

/** A fault's parameters. Those that its kind does not take are 0. */
export type Values = Readonly<Record<Parameter, number>>;

/** With reorder, all other datagrams are delayed this long, so that the selected ones overtake them. */
export const REORDER_DELAY_MS = 10;
/** With rate, a datagram is dropped if it would wait longer than this. */
export const RATE_QUEUE_MS = 500;
/** The size of the largest Ethernet frame, including all headers. */
const DATAGRAM_BYTES_MAX = 1_514;

/** A setting that the console offers in addition to target and duration. */
export interface Amount {
  readonly field: 'delayMs' | 'percent' | 'kilobitsPerSecond';
  readonly label: string;
  readonly choices: readonly number[];
  readonly preset: number;
}

/** The fault's entry in the console's menu: its name and a short description. */
interface MenuEntry {
  readonly label: string;
  readonly hint: string;
}

/**
 * The input for describing a fault in words. `link` is, for example, "n1 → n2"; `others` is the peer's name or "the
 * others".
 */
interface FaultDescription extends Partial<Values> {
  readonly node: string;
  readonly direction?: 'in' | 'out' | 'both';
  readonly link: string;
  readonly others: string;
}

/** What the shaper does with a datagram that is not lost. */
export interface Fate {
  readonly datagram: Uint8Array;
  readonly delayMs: number;
  readonly copies: number;
}

/** The shaper's context when it applies a fault to a datagram. */
interface ShaperContext {
  /** True if the shaper has randomly selected this datagram, with the fault's `percent` as the probability. */
  readonly isPicked: boolean;
  /** Draws a random number from 0 to 1. */
  readonly fraction: () => number;
  readonly now: number;
  /** For rate limits: when the link to this peer is idle again in this direction. The shaper stores one per fault. */
  readonly line: { freeAt: number };
}

/** The options of tc-netem(8), in the order in which the agent writes them. */
export const NETEM_OPTIONS = ['delay', 'loss', 'duplicate', 'reorder', 'rate'] as const;
export type NetemOptions = Readonly<Partial<Record<(typeof NETEM_OPTIONS)[number], string>>>;

/** How the agent implements the kind with tc. */
interface Tc {
  /** The options for one peer's netem. They replace those in `earlier`, which come from kinds further up the table. */
  readonly netem: (values: Values, earlier: NetemOptions) => NetemOptions;
  /** The action of the filter in front of that netem. */
  readonly action?: (values: Values) => string;
  /** The netem counter that shows how many datagrams the fault has affected; null if no counter does. */
  readonly counter: 'drops' | 'packets' | null;
  /** True if the kernel refuses this kind while another peer has a netem qdisc, too. */
  readonly needsOnlyNetem?: true;
}

/** What happens to the datagrams on all links of the simulated network. */
export interface Conditions {
  /** The probability for each datagram, from 0 to 1. */
  readonly loss: number;
  readonly duplicate: number;
  readonly corrupt: number;
  /** The maximum additional latency in milliseconds. Each datagram gets a random delay up to this. */
  readonly delayMs: number;
}

export interface KindRow extends MenuEntry {
  /** What the fault acts on: the datagrams between servers, a server's disk, or its process. */
  readonly place: 'network' | 'disk' | 'process';
  /** The parameters that a request for this fault must have (`needs`), and those that are optional (`takes`). */
  readonly needs: readonly Parameter[];
  readonly takes: readonly Parameter[];
  /** True if the fault blocks everything, so that other faults on the same target have no visible effect. */
  readonly stopsAll?: true;
  /** True if the fault can act on the datagrams that a server sends to its clients, instead of those between servers. */
  readonly canTargetClients?: true;

  /** An additional menu entry that targets the links to all other servers. */
  readonly offerForServer?: MenuEntry;
  readonly amount?: Amount;
  /** The longest duration in seconds, if the console offers less for this kind than for others. */
  readonly secondsMax?: number;
  /** Describes an active fault, such as "n1 → n2 delayed by 40 ms". */
  readonly sentence: (fault: FaultDescription) => string;
  /** A short label shown next to the target: "+40 ms". */
  readonly effect: (amount: string) => string;
  /** The button's label: "Delay n1 → n2 by 40 ms". */
  readonly order: (place: string, amount: string) => string;
  /** Returns the fault's parameters in a chaos scenario, for a strength from 0 to 1. */
  readonly measures: (strength: number) => Partial<Values>;

  /** What the server's shaper does to a datagram. Returns null to drop it, and `fate` itself to leave it alone. */
  readonly shaper?: (values: Values, fate: Fate, passage: ShaperContext) => Fate | null;
  /** Absent if only the server can inject this kind. */
  readonly tc?: Tc;
  /** What nft does to all datagrams on the link. The agent tries nft before tc. */
  readonly nft?: 'drop';
  /**
   * For a kind without `tc`: the kind that the kernel injects if the server refuses faults, and a notice for the user.
   */
  readonly substitute?: { readonly kind: string; readonly words: string };
  /**
   * How often the simulator picks this kind relative to others, and what its network then does. Faults that need a
   * simulated machine, such as a power cut, are in sim/faults/schedule.ts.
   */
  readonly simulator?: { readonly weight: number; readonly conditions: (prng: Prng) => Partial<Conditions> };
}

/** The console's choices for the share of the datagrams that a fault hits. */
const percentAmount = (preset: number): Amount => ({
  field: 'percent',
  label: 'How many',
  choices: [1, 5, 20, 50],
  preset,
});
const percentForStrength = (strength: number) => ({ percent: Math.round(5 + 45 * strength) });
const noParameters = () => ({});

/** Returns a copy with one bit flipped. `fraction`, from 0 to 1, is the bit's relative position. */
function withFlippedBit(datagram: Uint8Array, fraction: number): Uint8Array {
  const copy = datagram.slice();
  const bit = Math.floor(fraction * copy.length * 8);
  const at = bit >> 3;
  if (at < copy.length) copy[at] = (copy[at] as number) ^ (1 << (bit & 7));
  return copy;
}

const TABLE = {
  delay: {
    place: 'network',
    needs: ['delayMs'],
    takes: ['jitterMs'],
    canTargetClients: true,
    label: 'Delay',
    hint: 'Adds latency to every datagram.',
    amount: { field: 'delayMs', label: 'By', choices: [10, 40, 100, 400], preset: 100 },
    sentence: ({ link, delayMs, jitterMs = 0 }) =>
      `${link} delayed by ${delayMs}${jitterMs > 0 ? ` ± ${jitterMs}` : ''} ms`,
    effect: (amount) => `+${amount}`,
    order: (place, amount) => `Delay ${place} by ${amount}`,
    measures: (strength) => ({
      delayMs: Math.round(5 + 95 * strength),
      jitterMs: Math.round(30 * strength),
    }),
    shaper: ({ delayMs, jitterMs }, fate, { fraction }) => ({
      ...fate,
      delayMs: fate.delayMs + delayMs + jitterMs * (2 * fraction() - 1),
    }),
    tc: {
      netem: ({ delayMs, jitterMs }) => ({
        delay: jitterMs === 0 ? `${delayMs}ms` : `${delayMs}ms ${jitterMs}ms`,
      }),
      counter: 'packets',
    },
    simulator: { weight: 3, conditions: (prng) => ({ delayMs: 5 + prng.fraction() * 150 }) },
  },
  loss: {
    place: 'network',
    needs: ['percent'],
    takes: [],
    canTargetClients: true,
    label: 'Packet loss',
    hint: 'Some datagrams never arrive.',
    amount: percentAmount(20),
    sentence: ({ link, percent }) => `${link} loses ${percent} %`,
    effect: (amount) => `loses ${amount}`,
    order: (place, amount) => `Drop ${amount} on ${place}`,
    measures: percentForStrength,
    shaper: (_, fate, { isPicked }) => (isPicked ? null : fate),
    tc: { netem: ({ percent }) => ({ loss: `${percent}%` }), counter: 'drops' },
    simulator: { weight: 2, conditions: (prng) => ({ loss: 0.05 + prng.fraction() * 0.3 }) },
  },
  duplicate: {
    place: 'network',
    needs: ['percent'],
    takes: [],
    canTargetClients: true,
    label: 'Duplicate',
    hint: 'Some datagrams arrive twice.',
    amount: percentAmount(20),
    sentence: ({ link, percent }) => `${link} duplicates ${percent} %`,
    effect: (amount) => `duplicates ${amount}`,
    order: (place, amount) => `Duplicate ${amount} on ${place}`,
    measures: percentForStrength,
    shaper: (_, fate, { isPicked }) => (isPicked ? { ...fate, copies: fate.copies + 1 } : fate),
    // A second netem qdisc could duplicate the duplicates, in an endless loop.
    tc: { netem: ({ percent }) => ({ duplicate: `${percent}%` }), counter: null, needsOnlyNetem: true },
    simulator: { weight: 1, conditions: (prng) => ({ duplicate: 0.1 + prng.fraction() * 0.4, delayMs: 20 }) },
  },
  reorder: {
    place: 'network',
    needs: ['percent'],
    takes: [],
    label: 'Reorder',
    hint: 'Some datagrams overtake others.',
    amount: percentAmount(20),
    sentence: ({ link, percent }) => `${link} reorders ${percent} %`,
    effect: (amount) => `reorders ${amount}`,
    order: (place, amount) => `Reorder ${amount} on ${place}`,
    measures: percentForStrength,
    // As in netem, the picked datagrams overtake all others.
    shaper: (_, fate, { isPicked }) =>
      isPicked ? fate : { ...fate, delayMs: fate.delayMs + REORDER_DELAY_MS },
    tc: {
      netem: ({ percent }, { delay = `${REORDER_DELAY_MS}ms` }) => ({ delay, reorder: `${percent}%` }),
      counter: 'packets',
    },
  },
  corrupt: {
    place: 'network',
    needs: ['percent'],
    takes: [],
    label: 'Corrupt',
    hint: 'Some datagrams arrive corrupted.',
    amount: percentAmount(5),
    sentence: ({ link, percent }) => `${link} corrupts ${percent} %`,
    effect: (amount) => `corrupts ${amount}`,
    order: (place, amount) => `Corrupt ${amount} on ${place}`,
    measures: percentForStrength,
    shaper: (_, fate, { isPicked, fraction }) =>
      isPicked ? { ...fate, datagram: withFlippedBit(fate.datagram, fraction()) } : fate,
    // A datagram that netem corrupts fails the receiver's checksum, and never reaches the server.
    substitute: {
      kind: 'loss',
      words:
        'The kernel drops the datagrams that it corrupts, so this fault acts as packet loss. A server that runs with --allow-fault-injection corrupts them itself.',
    },
    simulator: { weight: 1, conditions: (prng) => ({ corrupt: 0.02 + prng.fraction() * 0.1 }) },
  },
  rate: {
    place: 'network',
    needs: ['kilobitsPerSecond'],
    takes: [],
    label: 'Rate limit',
    hint: 'Limits the bandwidth.',
    amount: { field: 'kilobitsPerSecond', label: 'To', choices: [64, 256, 1_000], preset: 256 },
    sentence: ({ link, kilobitsPerSecond }) => `${link} limited to ${kilobitsPerSecond} kbit/s`,
    effect: (amount) => `at ${amount}`,
    order: (place, amount) => `Limit ${place} to ${amount}`,
    measures: (strength) => ({ kilobitsPerSecond: Math.round(2_000 - 1_700 * strength) }),
    shaper: ({ kilobitsPerSecond }, fate, { now, line }) => {
      const startsAt = Math.max(now, line.freeAt);
      if (startsAt - now > RATE_QUEUE_MS) return null;
      line.freeAt = startsAt + (fate.datagram.length * 8) / kilobitsPerSecond;
      return { ...fate, delayMs: fate.delayMs + line.freeAt - now };
    },
    tc: {
      netem: ({ kilobitsPerSecond }) => ({ rate: `${kilobitsPerSecond}kbit` }),
      // netem limits the number of queued datagrams, but not their delay. So a policer with the same rate drops each
      // datagram that would wait longer than RATE_QUEUE_MS.
      action: ({ kilobitsPerSecond }) => {
        const burst = Math.round((kilobitsPerSecond * RATE_QUEUE_MS) / 8) + DATAGRAM_BYTES_MAX;
        return `police rate ${kilobitsPerSecond}kbit burst ${burst} conform-exceed drop/ok`;
      },
      counter: 'packets',
    },
  },
  partition: {
    place: 'network',
    needs: [],
    takes: [],
    stopsAll: true,
    label: 'Cut',
    hint: 'Nothing gets through.',
    offerForServer: {
      label: 'Cut off',
      hint: 'The server runs, but cannot receive from the others, send to them, or both.',
    },
    sentence: ({ node, others, direction }) => {
      if (direction === 'in') return `${node} does not hear ${others}`;
      if (direction === 'out') return `${node} is not heard by ${others}`;
      return `${node} cut off from ${others}`;
    },
    effect: () => 'cut',
    order: (place) => (/[↔→]/.test(place) ? `Cut ${place}` : `Cut ${place} off`),
    measures: noParameters,
    shaper: () => null,
    tc: { netem: () => ({ loss: '100%' }), counter: 'drops' },
    nft: 'drop',
  },
  pause: {
    place: 'process',
    needs: [],
    takes: [],
    stopsAll: true,
    label: 'Pause',
    hint: 'Suspends the process, then resumes it.',
    secondsMax: 60,
    sentence: ({ node }) => `${node} paused`,
    effect: () => 'paused',
    order: (place) => `Pause ${place}`,
    measures: noParameters,
  },
  kill: {
    place: 'process',
    needs: [],
    takes: [],
    stopsAll: true,
    label: 'Kill',
    hint: 'Kills the process, then restarts it.',
    sentence: ({ node }) => `${node} killed`,
    effect: () => 'killed',
    order: (place) => `Kill ${place}`,
    measures: noParameters,
  },
  'slow-disk': {
    place: 'disk',
    needs: ['delayMs'],
    takes: [],
    label: 'Slow disk',
    hint: 'Each write takes longer.',
    amount: { field: 'delayMs', label: 'By', choices: [50, 200, 1_000], preset: 200 },
    sentence: ({ node, delayMs }) => `${node}’s disk slower by ${delayMs} ms`,
    effect: (amount) => `disk +${amount}`,
    order: (place, amount) => `Slow ${place}’s disk by ${amount}`,
    measures: (strength) => ({ delayMs: Math.round(20 + 1_480 * strength) }),
  },
  'full-disk': {
    place: 'disk',
    needs: [],
    takes: [],
    label: 'Full disk',
    hint: 'Leaves only a small reserve of free space.',
    sentence: ({ node }) => `${node}’s disk full`,
    effect: () => 'disk full',
    order: (place) => `Fill ${place}’s disk`,
    measures: noParameters,
  },
} satisfies Record<string, KindRow>;

export type FaultKind = keyof typeof TABLE;
export const FAULT_KINDS: Readonly<Record<FaultKind, KindRow>> = TABLE;

/** The fault kinds whose table rows match the type `Row`, such as `KindWith<{ place: 'disk' }>`. */
export type KindWith<Row> = {
  [Kind in FaultKind]: (typeof TABLE)[Kind] extends Row ? Kind : never;
}[FaultKind];

/** Returns the fault kinds whose table rows satisfy `test`, in table order. */
export function kindsWhere(test: (row: KindRow) => boolean): FaultKind[] {
  return (Object.keys(TABLE) as FaultKind[]).filter((kind) => test(FAULT_KINDS[kind]));
}

/** Fills in 0 for each parameter that a fault does not have. */
export function valuesOf(fault: Partial<Values>): Values {
  const { delayMs = 0, jitterMs = 0, percent = 0, kilobitsPerSecond = 0 } = fault;
  return { delayMs, jitterMs, percent, kilobitsPerSecond };
}
