/**
 * The fragmented appends that the transport has accepted for one member. The transport retransmits their fragments
 * itself, and reports whether they arrived. On a distant or slow link that takes many round trips, and sending the same
 * entries again meanwhile would only delay them further.
 *
 * Invariant: this only postpones retransmissions. An append is forgotten when the transport abandons it, or when the
 * member still lacks its entries some time after their delivery.
 */

/** The entries in (previousIndex, lastIndex]. */
export interface IndexRange {
  readonly previousIndex: number;
  readonly lastIndex: number;
}

interface Append extends IndexRange {
  /** Infinity while the transport is sending it. */
  deliveredAt: number;
}

export class Transit {
  #appends: Append[] = [];

  /** Records an append. Call the returned function when the transport has delivered or abandoned it. */
  add(range: IndexRange): (isDelivered: boolean, now: number) => void {
    const append = { ...range, deliveredAt: Number.POSITIVE_INFINITY };
    this.#appends.push(append);
    return (isDelivered, now) => {
      if (isDelivered) append.deliveredAt = now;
      else this.#appends = this.#appends.filter((other) => other !== append);
    };
  }

  acknowledged(index: number): void {
    if (this.#appends.length > 0) this.#appends = this.#appends.filter(({ lastIndex }) => lastIndex > index);
  }

  /** When the last append with this entry was delivered: Infinity while one is in transit, -Infinity if there is none. */
  deliveredAt(index: number): number {
    const appends = this.#appends.filter(
      ({ previousIndex, lastIndex }) => previousIndex < index && index <= lastIndex,
    );
    return Math.max(...appends.map(({ deliveredAt }) => deliveredAt));
  }

  forgetDelivered(): void {
    this.#appends = this.#appends.filter(({ deliveredAt }) => deliveredAt === Number.POSITIVE_INFINITY);
  }

  /** Returns the parts of a range that are neither in transit nor delivered, in order. */
  uncovered({ previousIndex, lastIndex }: IndexRange): IndexRange[] {
    const overlapping = this.#appends
      .filter((append) => append.lastIndex > previousIndex && append.previousIndex < lastIndex)
      .sort((a, b) => a.previousIndex - b.previousIndex);
    const ranges: IndexRange[] = [];
    let coveredIndex = previousIndex;
    for (const append of overlapping) {
      if (append.previousIndex > coveredIndex)
        ranges.push({ previousIndex: coveredIndex, lastIndex: append.previousIndex });
      coveredIndex = Math.max(coveredIndex, append.lastIndex);
    }
    if (coveredIndex < lastIndex) ranges.push({ previousIndex: coveredIndex, lastIndex });
    return ranges;
  }
}
