/** An in-memory list of the newest posts, ordered by id. `ClusterPosts` fills it from the bramble log. */

import type { Post, Selection } from './interface.ts';

/** At 500 characters per post, this is about 50 MB. */
const POSTS_MAX = 50_000;

export class Timeline {
  #posts: Post[] = [];
  readonly #byForm = new Map<string, Post>();
  /** A lower bound for the next post's id. */
  #end = 0;
  #advanced = Promise.withResolvers<void>();

  get end(): number {
    return this.#end;
  }

  add(post: Post): void {
    this.#posts.push(post);
    this.#byForm.set(post.form, post);
    if (this.#posts.length > POSTS_MAX) {
      for (const { form } of this.#posts.splice(0, POSTS_MAX / 10)) this.#byForm.delete(form);
    }
    this.advanceTo(post.id + 1);
  }

  /** Records that all posts with ids below `end` have been added. */
  advanceTo(end: number): void {
    this.#end = Math.max(this.#end, end);
    this.#advanced.resolve();
    this.#advanced = Promise.withResolvers();
  }

  /** Resolves when all posts with ids below `end` have been added. */
  async waitFor(end: number): Promise<void> {
    while (this.#end < end) await this.#advanced.promise;
  }

  findByForm(form: string): Post | undefined {
    return this.#byForm.get(form);
  }

  newest({ authors, before = Number.POSITIVE_INFINITY, limit }: Selection): Post[] {
    const found: Post[] = [];
    for (let at = this.#posts.length - 1; at >= 0 && found.length < limit; at--) {
      const post = this.#posts[at] as Post;
      if (post.id < before && (authors === null || authors.has(post.author))) found.push(post);
    }
    return found;
  }

  async *watch(from: number, signal: AbortSignal): AsyncGenerator<Post, void, undefined> {
    const aborted = Promise.withResolvers<void>();
    signal.addEventListener('abort', () => aborted.resolve(), { once: true });
    let next = from;
    while (!signal.aborted) {
      const advanced = this.#advanced.promise;
      for (const post of this.#posts.slice(this.#posts.findLastIndex(({ id }) => id < next) + 1)) {
        next = post.id + 1;
        yield post;
      }
      await Promise.race([advanced, aborted.promise]);
    }
  }
}
