// Test fixtures for the checker: shorthand for history lines, and a simulated service that is correct by construction
// and records its clients' histories.

import { readHistory } from '#checker/index.ts';
import type { Prng } from '#core/base/prng.ts';

export type Line = Record<string, unknown>;

/** Converts milliseconds to a time as the history format writes it. */
const ns = (atMs: number): string => String(Math.round(atMs * 1e6));

export interface Answer {
  readonly result?: unknown;
  readonly code?: number;
}

/** One operation. If `to` is null, its outcome is unknown. */
export function line(
  client: number,
  [op, key, arg]: readonly [string, string, unknown],
  [from, to]: readonly [number, number | null],
  { result = null, code = 0 }: Answer = {},
): Line {
  const known = to !== null;
  return {
    client,
    op,
    key,
    arg,
    invokeNs: ns(from),
    completeNs: known ? ns(to) : null,
    result: known ? result : null,
    code: known ? code : null,
    definite: known,
  };
}

export function lostLine(client: number, key: string, token: number, heldUntil: number): Line {
  return { client, op: 'lost', key, arg: { token }, heldUntilNs: ns(heldUntil) };
}

export const historyOf = (lines: readonly Line[]) => readHistory(lines.map((each) => JSON.stringify(each)));

// --- a service that is correct ---------------------------------------------------------------------------------------

interface Grant {
  readonly token: number;
  readonly shared: boolean;
  readonly owner: string;
  depth: number;
  readonly client: number;
  /** Null until a client has received the grant. */
  observed: number | null;
}

interface PendingRequest {
  readonly op: string;
  readonly key: string;
  readonly arg: Line | string | null;
  readonly from: number;
  answer: Answer | null;
}

interface Client {
  number: number;
  inFlight: PendingRequest | null;
  /** The lock that the client believes it holds. */
  held: { lock: string; token: number; owner: string; depth: number } | null;
}

export interface ServiceOptions {
  readonly operations: number;
  readonly clients: number;
  /** The number of registers, which may be 0. */
  readonly registers: number;
  readonly locks: number;
  readonly logsPerLock: number;
  readonly freeLogs: number;
  /** How often an outcome stays unknown, and how often a holder loses its lock without releasing it. */
  readonly unknown?: number;
  readonly expiry?: number;
  /** How many different values the registers get. With 0, each put writes a new value. */
  readonly values?: number;
  /** Give all records the same data. */
  readonly sameData?: boolean;
}

/** Runs clients against a sequential service and returns their history lines. */
export function validHistory(prng: Prng, options: ServiceOptions): Line[] {
  return new Service(prng, options).run();
}

class Service {
  readonly #prng: Prng;
  readonly #options: ServiceOptions;
  readonly #lines: Line[] = [];
  readonly #clients: Client[];
  /** Requests whose clients have stopped waiting for the response. */
  #abandoned: PendingRequest[] = [];
  readonly #registers = new Map<string, string | null>();
  readonly #logs = new Map<string, string[]>();
  readonly #grants = new Map<string, Grant[]>();
  #time = 0;
  #next = 0;
  #token = 0;
  #started = 0;

  constructor(prng: Prng, options: ServiceOptions) {
    this.#prng = prng;
    this.#options = options;
    this.#clients = Array.from({ length: options.clients }, () => this.#client());
  }

  run(): Line[] {
    const { operations } = this.#options;
    for (let turns = 0; turns < operations * 200; turns++) {
      this.#time += this.#prng.between(1, 4);
      const busy = this.#clients.filter(({ inFlight }) => inFlight !== null);
      if (this.#started >= operations && busy.length === 0) break;
      this.#turn(this.#prng.pick(this.#started >= operations ? busy : this.#clients));
    }
    // A client that is still waiting never received a response.
    for (const client of this.#clients) if (client.inFlight !== null) this.#abandon(client);
    return this.#lines.sort(
      (a, b) => Number(a.invokeNs ?? a.heldUntilNs) - Number(b.invokeNs ?? b.heldUntilNs),
    );
  }

  #client(): Client {
    return { number: ++this.#next, inFlight: null, held: null };
  }

  #turn(client: Client): void {
    const { unknown = 0, expiry = 0 } = this.#options;
    if (this.#abandoned.length > 0 && this.#prng.chance(0.1)) {
      const ghost = this.#prng.pick(this.#abandoned);
      if (this.#prng.chance(0.3)) this.#apply(ghost, -1);
      this.#abandoned = this.#abandoned.filter((each) => each !== ghost);
    }
    if (this.#prng.chance(expiry)) this.#expire();
    const { inFlight } = client;
    if (inFlight === null) {
      client.inFlight = this.#nextRequest(client);
      this.#started++;
    } else if (this.#prng.chance(unknown)) this.#abandon(client);
    else if (inFlight.answer === null) inFlight.answer = this.#apply(inFlight, client.number);
    else this.#observed(client, inFlight, inFlight.answer);
  }

  #abandon(client: Client): void {
    const inFlight = client.inFlight as PendingRequest;
    this.#write(client.number, inFlight, null);
    if (inFlight.answer === null) this.#abandoned.push(inFlight);
    // The client's handle is gone too, so the lease is no longer renewed.
    client.number = ++this.#next;
    client.inFlight = null;
    client.held = null;
  }

  #observed(client: Client, inFlight: PendingRequest, answer: Answer): void {
    this.#write(client.number, inFlight, answer);
    client.inFlight = null;
    if (inFlight.op === 'acquire' && (answer.code ?? 0) !== 0) client.held = null;
    else if (inFlight.op === 'acquire') {
      const arg = inFlight.arg as Line;
      const { token } = answer.result as { token: number };
      client.held = { lock: inFlight.key, token, owner: arg.owner as string, depth: arg.depth as number };
      for (const grant of this.#grants.get(inFlight.key) ?? [])
        if (grant.token === token) grant.observed ??= this.#time;
    } else if (inFlight.op === 'release' && client.held !== null) {
      client.held = { ...client.held, depth: client.held.depth - 1 };
      if (answer.code === 2 || client.held.depth === 0) client.held = null;
    }
  }

  #write(client: number, inFlight: PendingRequest, answer: Answer | null): void {
    const { op, key, arg, from } = inFlight;
    const to = answer === null ? null : this.#time;
    this.#lines.push(line(client, [op, key, arg], [from, to], answer ?? {}));
  }

  // --- client requests ---

  #nextRequest(client: Client): PendingRequest {
    const { registers, locks, logsPerLock, freeLogs } = this.#options;
    const kinds = [
      ...Array<string>(registers > 0 ? 4 : 0).fill('register'),
      ...Array<string>(locks > 0 ? 6 : 0).fill('lock'),
      ...Array<string>(freeLogs > 0 ? 2 : 0).fill('free'),
    ];
    const from = this.#time;
    const makeRequest = (op: string, key: string, arg: Line | string | null): PendingRequest => ({
      op,
      key,
      arg,
      from,
      answer: null,
    });
    const read = (log: string): PendingRequest => {
      const length = this.#log(log).length;
      return makeRequest('read', log, {
        from: this.#prng.between(0, length + 1),
        limit: this.#prng.between(1, 6),
      });
    };
    const kind = client.held !== null ? 'lock' : this.#prng.pick(kinds);
    if (kind === 'register')
      return this.#registerRequest(makeRequest, `r${this.#prng.between(0, registers)}`);
    if (kind === 'free') {
      const log = `free${this.#prng.between(0, freeLogs)}`;
      if (this.#prng.chance(0.4)) return read(log);
      return makeRequest('append', log, { data: this.#data(), lock: null, token: null });
    }
    const { held } = client;
    const lock = held?.lock ?? `lock${this.#prng.between(0, locks)}`;
    const log = `${lock}-log${this.#prng.between(0, Math.max(1, logsPerLock))}`;
    if (held === null) {
      if (logsPerLock > 0 && this.#prng.chance(0.3)) return read(log);
      const owner = `${client.number}.${this.#started}`;
      return makeRequest('acquire', lock, { shared: this.#prng.chance(0.25), owner, depth: 1 });
    }
    if (logsPerLock > 0 && this.#prng.chance(0.6)) {
      return makeRequest('append', log, { data: this.#data(), lock, token: held.token });
    }
    if (this.#prng.chance(0.15)) {
      const shared = (this.#grants.get(lock) ?? []).some(
        (grant) => grant.token === held.token && grant.shared,
      );
      return this.#current(lock, held.token)
        ? makeRequest('acquire', lock, { shared, owner: held.owner, depth: held.depth + 1 })
        : makeRequest('release', lock, { token: held.token });
    }
    return makeRequest('release', lock, { token: held.token });
  }

  #registerRequest(
    makeRequest: (op: string, key: string, arg: Line | string | null) => PendingRequest,
    key: string,
  ): PendingRequest {
    const values = this.#options.values ?? 0;
    const value = values > 0 ? String(this.#prng.between(0, values)) : `v${this.#started}`;
    const present = this.#registers.get(key) ?? null;
    switch (this.#prng.between(0, 8)) {
      case 0:
      case 1:
      case 2:
        return makeRequest('get', key, null);
      case 3:
      case 4:
        return makeRequest('put', key, value);
      case 5:
        return makeRequest('delete', key, null);
      default:
        return makeRequest('cas', key, {
          expect: this.#prng.chance(0.6) ? present : value,
          value: `${value}`,
        });
    }
  }

  #data(): string {
    return this.#options.sameData === true ? 'x' : `record ${this.#started}`;
  }

  // --- sequential execution ---

  #log(name: string): string[] {
    const log = this.#logs.get(name) ?? [];
    this.#logs.set(name, log);
    return log;
  }

  #current(lock: string, token: number): Grant | undefined {
    return this.#grants.get(lock)?.find((grant) => grant.token === token);
  }

  /** Returns null if the request has to wait. */
  #apply({ op, key, arg }: PendingRequest, client: number): Answer | null {
    const fields = (arg ?? {}) as Line;
    switch (op) {
      case 'get':
        return { result: this.#registers.get(key) ?? null };
      case 'put':
        this.#registers.set(key, arg as string);
        return {};
      case 'delete': {
        const there = (this.#registers.get(key) ?? null) !== null;
        this.#registers.set(key, null);
        return there ? {} : { code: 1 };
      }
      case 'cas': {
        if ((this.#registers.get(key) ?? null) !== fields.expect) return { code: 6 };
        this.#registers.set(key, fields.value as string);
        return {};
      }
      case 'append': {
        const { lock, token, data } = fields as { lock: string | null; token: number; data: string };
        const grant = lock === null ? null : this.#current(lock, token);
        if (lock !== null && (grant === undefined || grant?.shared)) return { code: 2 };
        return { result: { offset: this.#log(key).push(data) - 1 } };
      }
      case 'read': {
        const { from, limit } = fields as { from: number; limit: number };
        const records = this.#log(key).slice(from, from + limit);
        return { result: records.map((data, index) => ({ offset: from + index, data })) };
      }
      case 'release': {
        const grant = this.#current(key, fields.token as number);
        if (grant === undefined) return { code: 2 };
        if (--grant.depth === 0) this.#drop(key, grant);
        return {};
      }
      default:
        return this.#acquire(key, fields, client);
    }
  }

  #acquire(key: string, arg: Line, client: number): Answer | null {
    const { shared, owner, depth } = arg as { shared: boolean; owner: string; depth: number };
    const grants = this.#grants.get(key) ?? [];
    const own = grants.find((grant) => grant.owner === owner);
    if (own !== undefined) {
      own.depth++;
      return { result: { token: own.token } };
    }
    // The client lost its lock meanwhile, and the service grants nothing more to the same owner.
    if (depth > 1) return { code: 4 };
    if (grants.length > 0 && !(shared && grants.every((grant) => grant.shared))) return null;
    const grant = { token: ++this.#token, shared, owner, depth: 1, client, observed: null };
    this.#grants.set(key, [...grants, grant]);
    return { result: { token: grant.token } };
  }

  #drop(lock: string, grant: Grant): void {
    this.#grants.set(
      lock,
      (this.#grants.get(lock) ?? []).filter((each) => each !== grant),
    );
  }

  /** Revokes a lock. The holder's handle learns of the loss in time. */
  #expire(): void {
    const held = [...this.#grants].flatMap(([lock, grants]) => grants.map((grant) => ({ lock, grant })));
    if (held.length === 0) return;
    const { lock, grant } = this.#prng.pick(held);
    this.#drop(lock, grant);
    if (grant.client >= 0) {
      this.#lines.push(lostLine(grant.client, lock, grant.token, Math.max(0, this.#time - 1)));
    }
  }
}

/** Mutates one result, time or argument, or removes one line. The history usually becomes invalid. */
export function mutated(prng: Prng, lines: readonly Line[]): Line[] {
  if (lines.length === 0) return [];
  const at = prng.between(0, lines.length);
  const chosen = structuredClone(lines[at] as Line);
  const rest = [...lines.slice(0, at), ...lines.slice(at + 1)];
  if (prng.chance(0.1)) return rest;
  const shift = prng.between(-60, 61);
  if (chosen.op === 'lost') {
    chosen.heldUntilNs = ns(Math.max(0, Number(chosen.heldUntilNs) / 1e6 + shift));
    return [...rest, chosen];
  }
  const from = Number(chosen.invokeNs) / 1e6;
  const to = chosen.completeNs === null ? null : Number(chosen.completeNs) / 1e6;
  switch (prng.between(0, 6)) {
    case 0:
      // Moves the whole operation in time.
      chosen.invokeNs = ns(Math.max(0, from + shift));
      if (to !== null) chosen.completeNs = ns(Math.max(0, from + shift) + to - from);
      break;
    case 1:
      if (to !== null) chosen.completeNs = ns(from + prng.between(0, Math.max(1, to - from)));
      break;
    case 2:
      if (to === null) break;
      Object.assign(chosen, { completeNs: null, result: null, code: null, definite: false });
      break;
    default:
      if (to !== null) mutateResult(prng, chosen);
      else if (prng.chance(0.5)) mutateArgument(prng, chosen);
  }
  return [...rest, chosen];
}

const near = (prng: Prng, value: unknown): number => Math.max(0, Number(value) + prng.pick([-2, -1, 1, 2]));

function mutateResult(prng: Prng, chosen: Line): void {
  const { op, code, result } = chosen;
  if (code !== 0) {
    if (op === 'release' || op === 'delete' || op === 'cas') chosen.code = 0;
  } else if (op === 'acquire') {
    if (prng.chance(0.2)) (chosen.arg as Line).shared = !(chosen.arg as Line).shared;
    else chosen.result = { token: near(prng, (result as Line).token) };
  } else if (op === 'append') {
    if (prng.chance(0.7)) chosen.result = { offset: near(prng, (result as Line).offset) };
    else mutateArgument(prng, chosen);
  } else if (op === 'release') {
    if (prng.chance(0.5)) chosen.code = 2;
    else mutateArgument(prng, chosen);
  } else if (op === 'get') chosen.result = prng.pick(['0', '1', 'v1', null]);
  else if (op === 'cas') chosen.code = 6;
  else if (op === 'delete') chosen.code = 1;
  else if (op === 'read') {
    const records = result as Line[];
    const kind = prng.between(0, 3);
    if (kind === 0) records.pop();
    else if (kind === 1 && records.length > 0) (prng.pick(records) as Line).data = prng.pick(['x', 'y']);
    else
      records.push({
        offset: ((records.at(-1)?.offset as number) ?? ((chosen.arg as Line).from as number)) + 1,
        data: 'x',
      });
  }
}

function mutateArgument(prng: Prng, chosen: Line): void {
  const arg = chosen.arg as Line | string | null;
  if (arg === null) return;
  if (typeof arg === 'string') chosen.arg = prng.pick(['0', '1', 'v1']);
  else if (typeof arg.token === 'number') arg.token = near(prng, arg.token);
  else if (typeof arg.data === 'string') arg.data = prng.pick(['x', 'y']);
}

export const release = (token: number) => ['release', 'files', { token }] as const;
export const records = (...data: string[]) => ({
  result: data.map((each, offset) => ({ offset, data: each })),
});
export const token = (number: number) => ({ result: { token: number } });
export const offset = (number: number) => ({ result: { offset: number } });
