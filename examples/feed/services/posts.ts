/** The post service. It gets a reader's follow list from the account service. */

import { createHash } from 'node:crypto';
import type { Post, PostStorage } from '../storage/interface.ts';
import { type Accounts, type Posts, type PublicPost, type Selection, ServiceFailure } from './api.ts';

export const TEXT_LENGTH_MAX = 500;
const PAGE_POSTS_MAX = 100;

export class PostService implements Posts {
  readonly #storage: PostStorage;
  readonly #accounts: Pick<Accounts, 'following'>;

  constructor(storage: PostStorage, accounts: Pick<Accounts, 'following'>) {
    this.#storage = storage;
    this.#accounts = accounts;
  }

  async write({
    author,
    text: input,
    form,
  }: {
    author: string;
    text: string;
    form: string;
  }): Promise<PublicPost> {
    const text = input.replaceAll('\r\n', '\n').trim();
    if (text === '' || [...text].length > TEXT_LENGTH_MAX)
      throw new ServiceFailure('INVALID_ARGUMENT', `A post has 1 to ${TEXT_LENGTH_MAX} characters.`);
    // Hash the text too: a user may go back in the browser and submit the same form with different text.
    const hash = createHash('sha256')
      .update(JSON.stringify([form, author, text]))
      .digest('base64url');
    return this.#storage.add({ author, text, at: Date.now(), form: hash });
  }

  async read(selection: Selection): Promise<{ readonly posts: readonly Post[] }> {
    const { before, limit } = selection;
    const authors = await this.#resolveAuthors(selection);
    const older = before === 0 ? {} : { before };
    return { posts: await this.#storage.read({ authors, ...older, limit: Math.min(limit, PAGE_POSTS_MAX) }) };
  }

  async *watch(selection: Selection, signal: AbortSignal): AsyncGenerator<PublicPost> {
    for await (const post of this.#storage.watch(selection.from, signal)) {
      // The reader may have followed or unfollowed the author in another tab.
      const authors = await this.#resolveAuthors(selection);
      if (authors === null || authors.has(post.author)) yield post;
    }
  }

  async #resolveAuthors({ reader, author }: Selection): Promise<ReadonlySet<string> | null> {
    if (reader !== '') return new Set((await this.#accounts.following({ name: reader })).names);
    return author === '' ? null : new Set([author]);
  }
}
