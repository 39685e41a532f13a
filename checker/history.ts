/**
 * The history format and its parser. A history records each client's requests and responses, one JSON object per line,
 * as written by `chaos` and `lab`. The parser validates every field and converts the lines into operations.
 *
 *   {"client":3,"op":"append","key":"file_7","arg":{"data":"x","lock":"files","token":7},
 *    "invokeNs":"120","completeNs":"340","result":{"offset":3},"code":0,"definite":true}
 *   {"client":3,"op":"lost","key":"files","arg":{"token":7},"heldUntilNs":"900"}
 *
 * A history that is still being written lacks the operations in flight, although other clients may have observed their
 * effects. A line may therefore carry `"underWaySinceNs"`: the earliest invocation that had no line when this line was
 * written. If the last line has this field, the parser drops everything from that time on. The remaining prefix is
 * complete, and every prefix of a linearizable history is linearizable.
 *
 * Invariants:
 * - An operation is `done` (code 0), `refused` (any other code: it had no effect) or `unknown` (no response). An unknown
 *   operation takes effect at any time after `invoke`, or never, so its `complete` is infinite.
 * - Times are nanoseconds since the first line, exactly representable as JavaScript numbers; invoke ≤ complete.
 * - A malformed line raises a HistoryError with its line number. Skipping the line would check a different history.
 */

import { JsonShapeError, parseJson } from '../core/base/json.ts';
import { HISTORY_BYTES_MAX, HISTORY_OPERATIONS_MAX } from '../core/base/limits.ts';

/** The value of a register; null: the register is absent. */
export type Value = string | null;

export interface ReadRecord {
  readonly offset: number;
  readonly data: string;
}

export type Action =
  | {
      readonly type: 'acquire';
      readonly shared: boolean;
      readonly owner: string;
      readonly depth: number;
      /** Null unless the acquire is done. */
      readonly token: number | null;
    }
  | { readonly type: 'release'; readonly token: number }
  | {
      readonly type: 'append';
      readonly data: string;
      readonly lock: string | null;
      readonly token: number | null;
      /** Null unless the append is done. */
      readonly offset: number | null;
    }
  | {
      readonly type: 'read';
      readonly from: number;
      /** Null means READ_LIMIT_DEFAULT. A read that returns fewer records reached the end of the log. */
      readonly limit: number | null;
      readonly records: readonly ReadRecord[];
    }
  | { readonly type: 'put'; readonly value: string }
  | { readonly type: 'get'; readonly value: Value }
  | { readonly type: 'cas'; readonly expect: Value; readonly value: string }
  | { readonly type: 'delete' };

/** The limit of a read whose line in the history states none. */
export const READ_LIMIT_DEFAULT = 4_096;

export type Outcome = 'done' | 'refused' | 'unknown';

export interface Operation {
  /** The 1-based line number. Breaks ties between operations with equal times. */
  readonly line: number;
  readonly client: number;
  readonly key: string;
  readonly invoke: number;
  readonly complete: number;
  readonly outcome: Outcome;
  readonly code: number | null;
  readonly action: Action;
  /** The original JSON object, for reporting. */
  readonly source: Readonly<Record<string, unknown>>;
}

/** A lock that its client reported as lost. The holder relied on the lock until `heldUntil`. */
export interface LostHold {
  readonly line: number;
  readonly client: number;
  readonly key: string;
  readonly token: number;
  readonly heldUntil: number;
  readonly source: Readonly<Record<string, unknown>>;
}

export interface History {
  readonly operations: readonly Operation[];
  readonly lost: readonly LostHold[];
  /** The history exceeds the size limit, so `operations` is only a prefix. */
  readonly truncated: boolean;
  /** The number of operations at the end of the history that were dropped because concurrent ones have no line yet. */
  readonly unsettled: number;
}

/** Thrown for a malformed line. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError';
  readonly line: number;
  constructor(line: number, problem: string) {
    super(`line ${line}: ${problem}`);
    this.line = line;
  }
}

type Json = Readonly<Record<string, unknown>>;

const OPERATIONS = ['acquire', 'release', 'append', 'read', 'put', 'get', 'cas', 'delete'] as const;

/** The allowed fields of a line and its `arg`. Many are optional, so an ignored typo would change the check. */
const COMMON_FIELDS = ['client', 'op', 'key', 'arg'];
const OPERATION_FIELDS = [...COMMON_FIELDS, 'invokeNs', 'completeNs', 'result', 'code', 'definite'];
const LOST_FIELDS = [...COMMON_FIELDS, 'heldUntilNs'];
const ARG_FIELDS: Readonly<Record<string, readonly string[]>> = {
  acquire: ['shared', 'owner', 'depth'],
  release: ['token'],
  append: ['data', 'encoding', 'lock', 'token'],
  read: ['from', 'limit'],
  cas: ['expect', 'value'],
  lost: ['token'],
};

const ARRAY_HINT =
  'begins a JSON array, but a history has one JSON object per line; convert it with jq -c ".[]"';

/** Parses a history line by line. */
export class HistoryReader {
  readonly #operations: Operation[] = [];
  readonly #lost: LostHold[] = [];
  #line = 0;
  #bytes = 0;
  #originNs: bigint | null = null;
  #truncated = false;
  /** The last line's `underWaySinceNs`, or null if it has none. */
  #inFlightSince: number | null = null;
  #recordsInFlight = false;

  /** Whether the lines carry `underWaySinceNs`. Such a history is consistent even if it is cut off after any line. */
  get recordsInFlight(): boolean {
    return this.#recordsInFlight;
  }

  /** Returns false once the history exceeds the size limit; the caller can then stop reading. */
  add(text: string): boolean {
    this.#line++;
    if (text.trim() === '') return true;
    this.#bytes += text.length;
    if (this.#bytes > HISTORY_BYTES_MAX || this.#operations.length >= HISTORY_OPERATIONS_MAX) {
      this.#truncated = true;
      return false;
    }
    let json: unknown;
    try {
      json = parseJson(text);
    } catch (error) {
      if (text.trimStart().startsWith('[')) throw this.#lineError(ARRAY_HINT);
      if (error instanceof JsonShapeError) throw this.#lineError(error.message);
      throw this.#lineError(`is not JSON: ${truncate(text)}`);
    }
    if (Array.isArray(json)) throw this.#lineError(ARRAY_HINT);
    if (!isObject(json)) throw this.#lineError(`must be a JSON object, not ${truncate(text)}`);
    // This field describes the history, not the operation, so it is omitted from reported lines.
    const { underWaySinceNs = null, ...source } = json;
    if (json.op === 'lost') this.#lost.push(this.#lostHold(source));
    else this.#operations.push(this.#operation(source, this.#line));
    this.#refuseUnknown(source, json.op === 'lost' ? LOST_FIELDS : OPERATION_FIELDS);
    if (isObject(json.arg)) this.#refuseUnknown(json.arg, ARG_FIELDS[json.op as string] ?? [], 'arg.');
    this.#inFlightSince = underWaySinceNs === null ? null : this.#time(json, 'underWaySinceNs');
    this.#recordsInFlight ||= underWaySinceNs !== null;
    return true;
  }

  finish(): History {
    const since = this.#inFlightSince ?? Number.POSITIVE_INFINITY;
    const completePrefix = this.#operations.filter(({ invoke }) => invoke < since);
    return {
      // An operation that completed after the cut-off was still in flight at the cut-off.
      operations: completePrefix.map((each) =>
        each.complete < since || each.outcome === 'unknown' ? each : this.#asInFlight(each),
      ),
      lost: this.#lost,
      truncated: this.#truncated,
      unsettled: this.#operations.length - completePrefix.length,
    };
  }

  #refuseUnknown(json: Json, allowed: readonly string[], prefix = ''): void {
    const unknown = Object.keys(json).find((name) => !allowed.includes(name));
    if (unknown === undefined) return;
    throw this.#lineError(
      `has the unknown field ${formatJson(prefix + unknown)}; allowed fields: ${allowed.join(', ') || 'none'}`,
    );
  }

  #asInFlight({ source, line }: Operation): Operation {
    return this.#operation({ ...source, completeNs: null, result: null, code: null, definite: false }, line);
  }

  #lostHold(json: Json): LostHold {
    const arg = this.#object(json, 'arg');
    return {
      line: this.#line,
      client: this.#wholeNumber(json, 'client'),
      key: this.#text(json, 'key'),
      token: this.#wholeNumber(arg, 'token', 'arg.'),
      heldUntil: this.#time(json, 'heldUntilNs'),
      source: json,
    };
  }

  #operation(json: Json, line: number): Operation {
    const type = OPERATIONS.find((each) => each === json.op);
    if (type === undefined) {
      throw this.#lineError(
        `"op" must be one of ${OPERATIONS.join(', ')} or lost, not ${formatJson(json.op)}`,
      );
    }
    const client = this.#wholeNumber(json, 'client');
    const key = this.#text(json, 'key');
    const invoke = this.#time(json, 'invokeNs');
    const { outcome, complete, code } = this.#outcome(json, invoke);
    const action = this.#action(type, json, outcome, client);
    return { line, client, key, invoke, complete, outcome, code, action, source: json };
  }

  #outcome(json: Json, invoke: number): Pick<Operation, 'outcome' | 'complete' | 'code'> {
    const { definite, code, completeNs } = json;
    if (typeof definite !== 'boolean') {
      throw this.#lineError(`"definite" must be true or false, not ${formatJson(definite)}`);
    }
    if (!definite) {
      for (const name of ['completeNs', 'result', 'code']) {
        if ((json[name] ?? null) === null) continue;
        throw this.#lineError(
          `"${name}" must be null where the outcome is unknown ("definite" is false), not ${formatJson(json[name])}`,
        );
      }
      return { outcome: 'unknown', complete: Number.POSITIVE_INFINITY, code: null };
    }
    if ((completeNs ?? null) === null) {
      throw this.#lineError('"completeNs" is null, so the outcome is unknown: "definite" must be false');
    }
    if (typeof code !== 'number' || !Number.isInteger(code) || code < 0 || code > 255) {
      throw this.#lineError(`"code" must be a return code, a whole number from 0, not ${formatJson(code)}`);
    }
    if (code === 3) {
      throw this.#lineError('code 3 means in progress, so the outcome is unknown: "definite" must be false');
    }
    const complete = this.#time(json, 'completeNs');
    if (complete < invoke) throw this.#lineError('"completeNs" is earlier than "invokeNs"');
    return { outcome: code === 0 ? 'done' : 'refused', complete, code };
  }

  #action(type: (typeof OPERATIONS)[number], json: Json, outcome: Outcome, client: number): Action {
    const done = outcome === 'done';
    switch (type) {
      case 'acquire': {
        const arg = this.#object(json, 'arg');
        const { shared = false, owner = null, depth = 1 } = arg;
        if (typeof shared !== 'boolean') {
          throw this.#lineError(`"arg.shared" must be true or false, not ${formatJson(shared)}`);
        }
        if (owner !== null && typeof owner !== 'string' && typeof owner !== 'number') {
          throw this.#lineError(`"arg.owner" must be a string, not ${formatJson(owner)}`);
        }
        if (typeof depth !== 'number' || !Number.isInteger(depth) || depth < 1) {
          throw this.#lineError(`"arg.depth" must be a whole number from 1, not ${formatJson(depth)}`);
        }
        const token = done ? this.#wholeNumber(this.#object(json, 'result'), 'token', 'result.') : null;
        return { type, shared, owner: String(owner ?? `client ${client}`), depth, token };
      }
      case 'release':
        return { type, token: this.#wholeNumber(this.#object(json, 'arg'), 'token', 'arg.') };
      case 'append': {
        const arg = this.#object(json, 'arg');
        const lock = (arg.lock ?? null) === null ? null : this.#text(arg, 'lock', 'arg.');
        const token = (arg.token ?? null) === null ? null : this.#wholeNumber(arg, 'token', 'arg.');
        if (lock === null && token !== null) throw this.#lineError('"arg.token" is given without "arg.lock"');
        if (lock !== null && token === null && done) {
          throw this.#lineError('"arg.token" is missing: an append under a lock carries its token');
        }
        const offset = done ? this.#wholeNumber(this.#object(json, 'result'), 'offset', 'result.') : null;
        return { type, data: this.#data(arg, 'arg.'), lock, token, offset };
      }
      case 'read': {
        const arg = (json.arg ?? null) === null ? {} : this.#object(json, 'arg');
        const from = (arg.from ?? null) === null ? 0 : this.#wholeNumber(arg, 'from', 'arg.');
        const limit = (arg.limit ?? null) === null ? null : this.#wholeNumber(arg, 'limit', 'arg.');
        return { type, from, limit, records: done ? this.#records(json) : [] };
      }
      case 'put':
        return { type, value: this.#text(json, 'arg') };
      case 'get':
        return { type, value: done ? this.#value(json, 'result') : null };
      case 'cas': {
        const arg = this.#object(json, 'arg');
        return { type, expect: this.#value(arg, 'expect', 'arg.'), value: this.#text(arg, 'value', 'arg.') };
      }
      case 'delete':
        return { type };
    }
  }

  #records(json: Json): ReadRecord[] {
    if (!Array.isArray(json.result)) {
      throw this.#lineError(`"result" of a read must be a list of records, not ${formatJson(json.result)}`);
    }
    return json.result.map((each: unknown, index) => {
      if (!isObject(each))
        throw this.#lineError(`"result[${index}]" must be a record, not ${formatJson(each)}`);
      const prefix = `result[${index}].`;
      const offset = this.#wholeNumber(each, 'offset', prefix);
      return { offset, data: this.#data(each, prefix) };
    });
  }

  /** Binary data is base64-encoded. The prefix distinguishes it from a string with the same characters. */
  #data(json: Json, prefix: string): string {
    const data = this.#text(json, 'data', prefix);
    if ((json.encoding ?? null) === null) return data;
    if (json.encoding === 'base64') return `base64:${data}`;
    throw this.#lineError(`"${prefix}encoding" must be "base64" or absent, not ${formatJson(json.encoding)}`);
  }

  #time(json: Json, name: string): number {
    const text = json[name];
    if (typeof text !== 'string' || !/^\d{1,20}$/.test(text)) {
      throw this.#lineError(`"${name}" must be nanoseconds as a string of digits, not ${formatJson(text)}`);
    }
    const atNs = BigInt(text);
    this.#originNs ??= atNs;
    const relativeNs = Number(atNs - this.#originNs);
    if (!Number.isSafeInteger(relativeNs)) {
      throw this.#lineError(`"${name}" is more than 100 days from the first line: is it the same clock?`);
    }
    return relativeNs;
  }

  #wholeNumber(json: Json, name: string, prefix = ''): number {
    const value = json[name];
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
    throw this.#lineError(`"${prefix}${name}" must be a whole number from 0, not ${formatJson(value)}`);
  }

  #text(json: Json, name: string, prefix = ''): string {
    const value = json[name];
    if (typeof value === 'string') return value;
    throw this.#lineError(`"${prefix}${name}" must be a string, not ${formatJson(value)}`);
  }

  #value(json: Json, name: string, prefix = ''): Value {
    const value = json[name] ?? null;
    if (value === null || typeof value === 'string') return value;
    throw this.#lineError(`"${prefix}${name}" must be a string or null, not ${formatJson(value)}`);
  }

  #object(json: Json, name: string): Json {
    const value = json[name];
    if (isObject(value)) return value;
    throw this.#lineError(`"${name}" must be a JSON object, not ${formatJson(value)}`);
  }

  #lineError(problem: string): HistoryError {
    return new HistoryError(this.#line, problem);
  }
}

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function formatJson(value: unknown): string {
  return value === undefined ? 'nothing' : truncate(JSON.stringify(value));
}

function truncate(text: string): string {
  return text.length <= 60 ? text : `${text.slice(0, 57)}…`;
}

/** Parses a complete history. Used by the simulator and by tests. */
export function readHistory(lines: Iterable<string>): History {
  const reader = new HistoryReader();
  for (const line of lines) if (!reader.add(line)) break;
  return reader.finish();
}
