/** TypeScript types for the services in `feed.proto`, shared by servers and clients. */

import type { Post } from '../storage/interface.ts';

export interface Credentials {
  readonly name: string;
  readonly password: string;
  readonly address: string;
}

export interface Person {
  readonly name: string;
}

export interface People {
  readonly names: readonly string[];
}

export interface Accounts {
  register(credentials: Credentials): Promise<Person>;
  logIn(credentials: Credentials): Promise<Person>;
  signIn(request: { readonly identity: string; readonly name: string }): Promise<Person>;
  follow(request: {
    readonly reader: string;
    readonly author: string;
    readonly follows: boolean;
  }): Promise<People>;
  following(person: Person): Promise<People>;
}

export type PublicPost = Omit<Post, 'form'>;

/** Mirrors `feed.proto`. Callers start from `ALL_POSTS` and override fields. */
export interface Selection {
  readonly reader: string;
  readonly author: string;
  readonly from: number;
  readonly before: number;
  readonly limit: number;
}

export const ALL_POSTS: Selection = { reader: '', author: '', from: 0, before: 0, limit: 30 };

export interface Posts {
  write(draft: {
    readonly author: string;
    readonly text: string;
    readonly form: string;
  }): Promise<PublicPost>;
  read(selection: Selection): Promise<{ readonly posts: readonly PublicPost[] }>;
  watch(selection: Selection, signal: AbortSignal): AsyncIterable<PublicPost>;
}

/** An error that a service returns. The message is shown to the user. */
export class ServiceFailure extends Error {
  /** A name from gRPC's table of status codes. */
  readonly status: FailureStatus;
  constructor(status: FailureStatus, message: string) {
    super(message);
    this.status = status;
  }
}

export type FailureStatus =
  | 'INVALID_ARGUMENT'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'UNAUTHENTICATED'
  | 'RESOURCE_EXHAUSTED'
  | 'UNAVAILABLE';
