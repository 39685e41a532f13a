/** The declarative part of a route, from which the gateway validates requests and generates its description. */

import type * as z from 'zod';
import type { Right } from '../access/tokens.ts';

export interface Parameter<T = unknown> {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  /** Parses the parameter's text. */
  readonly schema: z.ZodType<T>;
  readonly help: string;
  /** Path parameters are always required. */
  readonly isRequired?: true;
  /**
   * If set, the value must be in the API token's scope. It names a log or lock (`name`), a key, or a prefix of keys.
   */
  readonly scopeKind?: 'name' | 'key' | 'prefix';
}

/** A representation of a response. The client selects one by name with `?as=`, or by media type with `Accept`. */
export interface Form {
  readonly name: string;
  readonly type: string;
  readonly help: string;
  /** The schema of the response body. The default is a string. */
  readonly schema?: z.ZodType;
  /** If the `Accept` header gives this form and another one the same quality, the other one is chosen. */
  readonly losesTies?: true;
}

export interface ResponseSpec {
  readonly help: string;
  /** The schema of the body. If absent, the route's `forms` describe the body; a 304 has none. */
  readonly schema?: z.ZodType;
  /** The media type. The default is JSON. */
  readonly type?: string;
  /** The description of each response header, by name. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface RouteSpec {
  /** The name of the method in generated clients. */
  readonly id: string;
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /**
   * The path template, with parameters in braces. A parameter that ends in `+` takes the rest of the path, slashes
   * included.
   */
  readonly path: string;
  readonly summary: string;
  readonly details: string;
  /** The right that the API token must have, or null for a public route. */
  readonly right: Right | null;
  readonly parameters: readonly Parameter[];
  /** The request body that the route accepts. If absent, a body is refused, with `bodyHint` as advice. */
  readonly body?: {
    readonly help: string;
    readonly bytesMax: number;
    readonly isOptional?: true;
    /** The schema of the body for each media type. */
    readonly content: Readonly<Record<string, z.ZodType>>;
  };
  readonly bodyHint?: string;
  /** The body is ignored if the request sets this switch. */
  readonly bodyIgnoredWith?: Parameter<boolean>;
  /** A retry has no further effect, so an `Idempotency-Key` is honoured without being stored. */
  readonly isIdempotent?: true;
  /**
   * The route ignores `Bramble-Token` unless the gateway has `--fence-acquires`. A program may send the header with every
   * request, even with the one that replaces a lost lock.
   */
  readonly isAcquire?: true;
  /** The available response formats. The first is the default. */
  readonly forms?: readonly Form[];
  /** A request whose `Accept` matches no form gets the default, not a 406. */
  readonly hasFallbackForm?: true;
  /** The responses other than problems, by status. */
  readonly responses: Readonly<Record<number, ResponseSpec>>;
}
