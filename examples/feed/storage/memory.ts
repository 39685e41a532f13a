/** Storage in the memory of one process, for tests. */

import type {
  Account,
  AccountStorage,
  Draft,
  LoginAttempt,
  Post,
  PostStorage,
  Selection,
} from './interface.ts';
import { Timeline } from './timeline.ts';

export class MemoryAccounts implements AccountStorage {
  readonly #accounts = new Map<string, Account>();
  readonly #following = new Map<string, Set<string>>();
  readonly #attempts = new Map<string, Set<LoginAttempt>>();

  async create(account: Account): Promise<boolean> {
    const { name, identity } = account;
    if (this.#accounts.has(name) || (identity !== null && (await this.findIdentity(identity)) !== null))
      return false;
    this.#accounts.set(name, account);
    return true;
  }

  async find(name: string): Promise<Account | null> {
    return this.#accounts.get(name) ?? null;
  }

  async findIdentity(identity: string): Promise<Account | null> {
    return [...this.#accounts.values()].find((account) => account.identity === identity) ?? null;
  }

  async follow(reader: string, author: string, follows: boolean): Promise<void> {
    const authors = this.#following.get(reader) ?? new Set();
    this.#following.set(reader, authors);
    if (follows) authors.add(author);
    else authors.delete(author);
  }

  async following(reader: string): Promise<readonly string[]> {
    return [...(this.#following.get(reader) ?? [])].sort();
  }

  async reserveAttempt(subject: string, count: number): Promise<LoginAttempt | null> {
    const activeAttempts = this.#attempts.get(subject) ?? new Set();
    this.#attempts.set(subject, activeAttempts);
    if (activeAttempts.size >= count) return null;
    const attempt: LoginAttempt = { release: async () => void activeAttempts.delete(attempt) };
    activeAttempts.add(attempt);
    setTimeout(attempt.release, 60_000).unref();
    return attempt;
  }
}

export class MemoryPosts implements PostStorage {
  readonly #timeline = new Timeline();

  async add(draft: Draft): Promise<Post> {
    const existing = this.#timeline.findByForm(draft.form);
    if (existing !== undefined) return existing;
    const post = { ...draft, id: this.#timeline.end };
    this.#timeline.add(post);
    return post;
  }

  async read(selection: Selection): Promise<readonly Post[]> {
    return this.#timeline.newest(selection);
  }

  watch(from: number, signal: AbortSignal): AsyncIterable<Post> {
    return this.#timeline.watch(from, signal);
  }
}
