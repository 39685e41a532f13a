/**
 * The services' storage interfaces. Each has two implementations that pass the same tests: `memory.ts` for tests, and
 * `accounts.ts` and `posts.ts` on bramble.
 */

export interface Account {
  readonly name: string;
  /** The password hash, or null if the user signs in through an OpenID Connect provider. */
  readonly password: string | null;
  /** The user's identity at the provider, or null if the user has a password. */
  readonly identity: string | null;
}

export interface AccountStorage {
  /** Creates an account. Returns false if the name or the identity is taken. */
  create(account: Account): Promise<boolean>;
  find(name: string): Promise<Account | null>;
  findIdentity(identity: string): Promise<Account | null>;
  /** Follows or unfollows an author. Idempotent. */
  follow(reader: string, author: string, follows: boolean): Promise<void>;
  /** The names that a user follows, sorted. */
  following(reader: string): Promise<readonly string[]>;
  /** Reserves one of `count` login attempts until it is released or a minute passes. Returns null if none is left. */
  reserveAttempt(subject: string, count: number): Promise<LoginAttempt | null>;
}

export interface LoginAttempt {
  release(): Promise<void>;
}

export interface Draft {
  readonly author: string;
  readonly text: string;
  /** Milliseconds since 1970. */
  readonly at: number;
  /** The idempotency key: identical for every retry of the same post by a browser or a service. */
  readonly form: string;
}

export interface Post extends Draft {
  /** The post's id. A later post has a higher id. */
  readonly id: number;
}

export interface Selection {
  /** The authors whose posts to return, or null for all authors. */
  readonly authors: ReadonlySet<string> | null;
  /** Return only posts with a lower id than this. */
  readonly before?: number | undefined;
  readonly limit: number;
}

export interface PostStorage {
  /** Adds a post. If a post with the same `form` exists, returns that post instead. */
  add(draft: Draft): Promise<Post>;
  /** Returns posts newest first. The read reflects every post added before the call. */
  read(selection: Selection): Promise<readonly Post[]>;
  /** Yields the posts from id `from` onwards, oldest first, then new posts until `signal` aborts. */
  watch(from: number, signal: AbortSignal): AsyncIterable<Post>;
}
