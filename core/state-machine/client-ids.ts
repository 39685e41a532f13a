/**
 * Exactly-once writes in constant space, as with Kafka's idempotent producer: the cluster issues a client id, and the
 * client numbers its writes. Each id keeps the responses to its SEQUENCE_WINDOW highest numbers.
 *
 * Invariants:
 * - No id is issued twice, so the write of an expired id is never executed.
 * - A number below the window is never executed.
 * - An id is kept for CLIENT_ID_KEPT_MS of the cluster's time after its last use.
 */

import { ChurnMap } from '../base/churn.ts';
import { CODES } from '../base/codes.ts';
import { CLIENT_ID_KEPT_MS, CLIENT_IDS_MAX, SEQUENCE_WINDOW } from '../base/limits.ts';
import type { Answer, ClientSequence } from './commands.ts';
import { isKept } from './idempotency-table.ts';
import type { ClientIdImage } from './image.ts';
import { done, refused } from './results.ts';

/** A node of the list from the least to the most recently used id. */
interface Used {
  image: ClientIdImage;
  older: Used | null;
  newer: Used | null;
}

export class ClientIds {
  readonly #ids = new ChurnMap<number, Used>();
  #oldest: Used | null = null;
  #newest: Used | null = null;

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

  issue(sender: number, timeMs: number, nextId: () => number): Answer {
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
    execute: () => Answer,
  ): Answer {
    const used = this.#ids.get(clientId);
    if (used?.image.sender !== sender) return refused(CODES.badRequest, 'client-id-unknown');
    let { responses } = used.image;
    const highest = Math.max(sequence, responses.at(-1)?.sequence ?? 0);
    if (sequence <= highest - SEQUENCE_WINDOW) return refused(CODES.badRequest, 'sequence-too-old');
    const known = responses.find((response) => response.sequence === sequence);
    if (known !== undefined && known.digest !== digest)
      return refused(CODES.badRequest, 'key-of-another-request');
    const answer = known?.answer ?? execute();
    if (known === undefined && isKept(answer)) {
      responses = [...responses, { sequence, digest, answer }]
        .filter((response) => response.sequence > highest - SEQUENCE_WINDOW)
        .sort((a, b) => a.sequence - b.sequence);
    }
    // A snapshot in progress may still read the previous image.
    used.image = { clientId, sender, usedAtMs: timeMs, responses };
    this.#unlink(used);
    this.#link(used);
    return answer;
  }

  image(): ClientIdImage[] {
    const images: ClientIdImage[] = [];
    for (let used = this.#oldest; used !== null; used = used.newer) images.push(used.image);
    return images;
  }

  load(images: readonly ClientIdImage[]): void {
    for (const image of images) this.#add(image);
  }

  #add(image: ClientIdImage): void {
    const used = { image, older: null, newer: null };
    this.#ids.set(image.clientId, used);
    this.#link(used);
  }

  #link(used: Used): void {
    used.older = this.#newest;
    if (this.#newest === null) this.#oldest = used;
    else this.#newest.newer = used;
    this.#newest = used;
  }

  #unlink(used: Used): void {
    if (used.older === null) this.#oldest = used.newer;
    else used.older.newer = used.newer;
    if (used.newer === null) this.#newest = used.older;
    else used.newer.older = used.older;
    used.older = null;
    used.newer = null;
  }
}
