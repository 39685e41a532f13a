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
/** Readings within this time were sent together, and do not show the usual distance. */
const BATCH_MS = 1_000;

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

/** Estimates the distances between a bucket's own readings, as many as a median needs. */
function distancesIn({ first, last, count }: Bucket): number[] {
  const spanMs = last.atMs - first.atMs;
  if (spanMs < BATCH_MS) return [];
  return Array.from({ length: Math.min(count - 1, NEIGHBOURS) }, () => spanMs / (count - 1));
}

/** Whether a gap follows each of the sorted buckets. One that is shorter than a bucket could not be seen. */
function gapsAfter(buckets: readonly Bucket[], bucketMs: number): boolean[] {
  const distances: number[] = [];
  const boundaries: number[] = [];
  for (const [at, bucket] of buckets.entries()) {
    if (at > 0) {
      boundaries.push(distances.length);
      distances.push(bucket.first.atMs - buckets[at - 1]!.last.atMs);
    }
    distances.push(...distancesIn(bucket));
  }
  return boundaries.map((at) => {
    const before = median(distances.slice(Math.max(0, at - NEIGHBOURS), at));
    const after = median(distances.slice(at + 1, at + 1 + NEIGHBOURS));
    const usualMs = Math.max(before, after);
    return usualMs > 0 && distances[at]! > Math.max(bucketMs, GAP_FACTOR * usualMs);
  });
}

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
    const gaps = gapsAfter(buckets, this.#bucketMs);
    const [timesMs, values]: [number[], (number | null)[]] = [[], []];
    for (const [at, { first, lowest, highest, last }] of buckets.entries()) {
      for (const { atMs, value } of [...new Set([first, lowest, highest, last])].sort(
        (a, b) => a.atMs - b.atMs,
      )) {
        timesMs.push(atMs);
        values.push(value);
      }
      if (!gaps[at]) continue;
      timesMs.push((last.atMs + buckets[at + 1]!.first.atMs) / 2);
      values.push(null);
    }
    return [timesMs, values];
  }
}
