/**
 * Exactly-once writes in constant space, as with Kafka's idempotent producer: the cluster issues a client id, and the
 * client numbers its writes. For each id, the results of its SEQUENCE_WINDOW highest sequence numbers are cached.
 *
 * Invariants:
 * - No id is issued twice, so the write of an expired id is never executed.
 * - A write whose sequence number is below that window is never executed.
 * - An id is kept for CLIENT_ID_KEPT_MS of cluster time after its last use.
 */

import { ChurnMap } from '../base/churn.ts';
import { CODES } from '../base/codes.ts';
import { CLIENT_ID_KEPT_MS, CLIENT_IDS_MAX, SEQUENCE_WINDOW } from '../base/limits.ts';
import type { ClientSequence, OperationResult } from './commands.ts';
import { done, refused } from './effects.ts';
import { isCacheable } from './idempotency-table.ts';
import type { ClientIdImage } from './image.ts';

/** A node of the list from the least to the most recently used id. */
interface LruNode {
  image: ClientIdImage;
  older: LruNode | null;
  newer: LruNode | null;
}

export class ClientIds {
  readonly #ids = new ChurnMap<number, LruNode>();
  #oldest: LruNode | null = null;
  #newest: LruNode | null = null;

  get size(): number {
    return this.#ids.size;
  }

  /** When the next id expires; Infinity if there is none. */
  get dueAtMs(): number {
    return (this.#oldest?.image.usedAtMs ?? Number.POSITIVE_INFINITY) + CLIENT_ID_KEPT_MS;
  }

  expire(timeMs: number): void {
    while (this.#oldest !== null && this.dueAtMs <= timeMs) {
      this.#ids.delete(this.#oldest.image.clientId);
      this.#unlink(this.#oldest);
    }
  }

  issue(sender: number, timeMs: number, nextId: () => number): OperationResult {
    if (this.#ids.size >= CLIENT_IDS_MAX) return refused(CODES.unavailable, 'too-many-client-ids');
    const clientId = nextId();
    this.#add({ clientId, sender, usedAtMs: timeMs, responses: [] });
    return done(clientId);
  }

  /** Returns the cached result for this sequence number, or executes the write and caches its result. */
  once(
    { clientId, sequence, sender }: ClientSequence,
    digest: string,
    timeMs: number,
    execute: () => OperationResult,
  ): OperationResult {
    const node = this.#ids.get(clientId);
    if (node?.image.sender !== sender) return refused(CODES.badRequest, 'client-id-unknown');
    let { responses } = node.image;
    const highest = Math.max(sequence, responses.at(-1)?.sequence ?? 0);
    if (sequence <= highest - SEQUENCE_WINDOW) return refused(CODES.badRequest, 'sequence-too-old');
    const cached = responses.find((response) => response.sequence === sequence);
    if (cached !== undefined && cached.digest !== digest)
      return refused(CODES.badRequest, 'key-of-another-request');
    const answer = cached?.answer ?? execute();
    if (cached === undefined && isCacheable(answer)) {
      responses = [...responses, { sequence, digest, answer }]
        .filter((response) => response.sequence > highest - SEQUENCE_WINDOW)
        .sort((a, b) => a.sequence - b.sequence);
    }
    // A snapshot in progress may still read the previous image.
    node.image = { clientId, sender, usedAtMs: timeMs, responses };
    this.#unlink(node);
    this.#link(node);
    return answer;
  }

  image(): ClientIdImage[] {
    const images: ClientIdImage[] = [];
    for (let node = this.#oldest; node !== null; node = node.newer) images.push(node.image);
    return images;
  }

  load(images: readonly ClientIdImage[]): void {
    for (const image of images) this.#add(image);
  }

  #add(image: ClientIdImage): void {
    const node = { image, older: null, newer: null };
    this.#ids.set(image.clientId, node);
    this.#link(node);
  }

  #link(node: LruNode): void {
    node.older = this.#newest;
    if (this.#newest === null) this.#oldest = node;
    else this.#newest.newer = node;
    this.#newest = node;
  }

  #unlink(node: LruNode): void {
    if (node.older === null) this.#oldest = node.newer;
    else node.older.newer = node.newer;
    if (node.newer === null) this.#newest = node.older;
    else node.newer.older = node.older;
    node.older = null;
    node.newer = null;
  }
}
