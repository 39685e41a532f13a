// Thins any number of readings, in any order of time, to what a plot can show.
//
// The readings are grouped into buckets of equal length, which doubles whenever they span too many. A bucket keeps its
// lowest and its highest reading, so that a single spike survives, and the times of its first and its last, so that a
// gap does.

/** Between half as many and this many buckets remain, which is about one for each pixel. */
const BUCKETS_MAX = 2_000;
/** A distance between readings is a gap if it is this many times the usual one, both before and after it. */
const GAP_FACTOR = 3;
/** The usual distance is the median of this many. */
const NEIGHBOURS = 7;

export interface Reading {
  readonly atMs: number;
  readonly value: number;
}

interface Bucket {
  count: number;
  first: Reading;
  last: Reading;
  lowest: Reading;
  highest: Reading;
}

function merge(into: Bucket, { count, first, last, lowest, highest }: Bucket): Bucket {
  into.count += count;
  if (first.atMs < into.first.atMs) into.first = first;
  if (last.atMs >= into.last.atMs) into.last = last;
  if (lowest.value < into.lowest.value) into.lowest = lowest;
  if (highest.value > into.highest.value) into.highest = highest;
  return into;
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[Math.floor((values.length - 1) / 2)] ?? 0;

export class Series {
  #buckets = new Map<number, Bucket>();
  #bucketMs = 1;
  #fromMs = Infinity;
  #toMs = -Infinity;

  add(reading: Reading): void {
    this.#fromMs = Math.min(this.#fromMs, reading.atMs);
    this.#toMs = Math.max(this.#toMs, reading.atMs);
    while (this.#toMs - this.#fromMs > BUCKETS_MAX * this.#bucketMs) {
      const buckets = this.#buckets;
      this.#buckets = new Map();
      this.#bucketMs *= 2;
      for (const bucket of buckets.values()) this.#insert(bucket);
    }
    this.#insert({ count: 1, first: reading, last: reading, lowest: reading, highest: reading });
  }

  #insert(bucket: Bucket): void {
    const index = Math.floor(bucket.first.atMs / this.#bucketMs);
    const existing = this.#buckets.get(index);
    if (existing === undefined) this.#buckets.set(index, bucket);
    else merge(existing, bucket);
  }

  /** Forgets the buckets that end before this time, so that a moving period keeps its resolution. */
  dropBefore(atMs: number): void {
    for (const [index, { last }] of this.#buckets) if (last.atMs < atMs) this.#buckets.delete(index);
    this.#fromMs = Math.min(...[...this.#buckets.values()].map(({ first }) => first.atMs));
  }

  /** All readings as one bucket, or null if there are none. */
  total(): Readonly<Bucket> | null {
    const [first, ...others] = this.#buckets.values();
    return first === undefined ? null : others.reduce(merge, { ...first });
  }

  /** The points to draw, in the order of time. A null value interrupts the line. */
  points(): [timesMs: number[], values: (number | null)[]] {
    const buckets = [...this.#buckets.values()].sort((a, b) => a.first.atMs - b.first.atMs);
    const distances = buckets.slice(1).map(({ first }, at) => first.atMs - buckets[at]!.last.atMs);
    const isGap = (at: number): boolean => {
      const before = median(distances.slice(Math.max(0, at - NEIGHBOURS), at));
      const after = median(distances.slice(at + 1, at + 1 + NEIGHBOURS));
      // Without neighbours, only the readings inside the buckets show the usual distance.
      const usualMs =
        Math.max(before, after) || Math.max(...[at, at + 1].map((one) => spacingOf(buckets[one]!)));
      return usualMs > 0 && distances[at]! > GAP_FACTOR * usualMs;
    };
    const [timesMs, values]: [number[], (number | null)[]] = [[], []];
    for (const [at, { first, lowest, highest, last }] of buckets.entries()) {
      for (const { atMs, value } of [...new Set([first, lowest, highest, last])].sort(
        (a, b) => a.atMs - b.atMs,
      )) {
        timesMs.push(atMs);
        values.push(value);
      }
      if (at === distances.length || !isGap(at)) continue;
      timesMs.push(last.atMs + distances[at]! / 2);
      values.push(null);
    }
    return [timesMs, values];
  }
}

const spacingOf = ({ first, last, count }: Bucket): number =>
  (last.atMs - first.atMs) / Math.max(1, count - 1);
