/**
 * Stores posts as JSON records in a bramble log. A record's offset is the post's id, so all readers see the same order.
 *
 * Each service tails the log into an in-memory replica. Before it serves a read, it fetches the log's end offset and
 * waits for the replica to catch up. A reader therefore sees every post that any service has acknowledged.
 */

import { type Client, RefusedError } from 'bramble';
import type { Draft, Post, PostStorage, Selection } from './interface.ts';
import { Timeline } from './timeline.ts';

const LOG = 'feed-posts';
const RETENTION_BYTES = 20_000_000;

export class ClusterPosts implements PostStorage {
  readonly #client: Client;
  readonly #timeline = new Timeline();

  private constructor(client: Client) {
    this.#client = client;
  }

  /** `onEnd` is called if the log can no longer be read, for example because it was deleted. */
  static async open(client: Client, onEnd: (error: unknown) => void): Promise<ClusterPosts> {
    try {
      await client.logs.create(LOG, { keep: { bytes: RETENTION_BYTES } });
    } catch (error) {
      if (!(error instanceof RefusedError && error.reason === 'log-exists')) throw error;
    }
    const posts = new ClusterPosts(client);
    posts.#replicate().catch(onEnd);
    return posts;
  }

  async #replicate(): Promise<void> {
    for await (const { offset, text } of this.#client.tail(LOG, { follow: true, onOutage: () => {} })) {
      this.#timeline.add({ ...(JSON.parse(text as string) as Draft), id: offset });
    }
  }

  async #catchUp(): Promise<void> {
    const { count } = await this.#client.read(LOG, { last: 0 });
    await this.#timeline.waitFor(count);
  }

  async add(draft: Draft): Promise<Post> {
    const { form } = draft;
    await this.#catchUp();
    const existing = this.#timeline.findByForm(form);
    if (existing !== undefined) return existing;
    try {
      // Two services may handle the same form concurrently. The idempotency key lets only one of them append.
      const options = { idempotencyKey: `feed ${form}` };
      const { offset } = await this.#client.append(LOG, JSON.stringify(draft), options);
      return { ...draft, id: offset };
    } catch (error) {
      // The other service appended first. Its record has a different timestamp, so the requests do not match.
      if (!(error instanceof RefusedError && error.reason === 'key-of-another-request')) throw error;
      await this.#catchUp();
      const first = this.#timeline.findByForm(form);
      if (first === undefined) throw error;
      return first;
    }
  }

  async read(selection: Selection): Promise<readonly Post[]> {
    await this.#catchUp();
    return this.#timeline.newest(selection);
  }

  watch(from: number, signal: AbortSignal): AsyncIterable<Post> {
    return this.#timeline.watch(from, signal);
  }
}
