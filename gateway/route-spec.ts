/** The declarative part of a route, from which the gateway validates requests and generates its description. */

import type * as z from 'zod';
import type { Right } from './tokens.ts';

export interface Parameter<T = unknown> {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  /** Parses the parameter's text. */
  readonly schema: z.ZodType<T>;
  readonly help: string;
  /** Path parameters are always required. */
  readonly isRequired?: true;
  /** The value must be in the API token's scope. It is a log or lock (`one`), a key, or a prefix of keys (`all`). */
  readonly names?: 'one' | 'key' | 'all';
}

/** A representation of a response. The client selects one by `?as=` and its word, or by `Accept` and its media type. */
export interface Form {
  readonly word: string;
  readonly type: string;
  readonly help: string;
  /** By default a string. */
  readonly schema?: z.ZodType;
  /** `Accept` selects this form only if it prefers it to all others. */
  readonly losesTies?: true;
}

export interface ResponseRow {
  readonly help: string;
  /** Without a schema the response has the route's forms; a 304 has no content. */
  readonly schema?: z.ZodType;
  /** By default JSON. */
  readonly type?: string;
  /** Descriptions by name. */
  readonly headers?: Readonly<Record<string, string>>;
}

export interface RouteSpec {
  /** The name of the method in generated clients. */
  readonly id: string;
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** With parameters in braces. One that ends in `+` takes the rest of the path, slashes included. */
  readonly path: string;
  readonly summary: string;
  readonly details: string;
  /** The right that the API token must have, or null for a public route. */
  readonly right: Right | null;
  readonly parameters: readonly Parameter[];
  /** Without this, a request with a body is refused, with `bodyHint` as advice. */
  readonly body?: {
    readonly help: string;
    readonly bytesMax: number;
    /** By media type. */
    readonly content: Readonly<Record<string, z.ZodType>>;
  };
  readonly bodyHint?: string;
  /** The body is ignored if the request has this parameter. */
  readonly bodyIgnoredWith?: Parameter;
  /** A retry has no further effect, so an `Idempotency-Key` is honoured without being stored. */
  readonly isRepeatable?: true;
  /** The first is the default. */
  readonly forms?: readonly Form[];
  /** A request whose `Accept` matches no form gets the default, not a 406. */
  readonly hasFallbackForm?: true;
  /** The responses other than problems, by status. */
  readonly responses: Readonly<Record<number, ResponseRow>>;
}
