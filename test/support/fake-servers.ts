// Fake servers for client tests: an Endpoint with one handler per address, on a manual clock. It records what the
// client sends, and a handler may or may not respond. Every message takes `latencyMs` each way.

import { hex } from '#core/base/bytes.ts';
import type { Code, Reason } from '#core/base/codes.ts';
import { DATAGRAM_BYTES_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import { Client, type ClientOptions } from '#core/client/client.ts';
import type { Operation, OperationResult } from '#core/state-machine/commands.ts';
import { zeroCounters } from '#core/transport/counters.ts';
import type {
  Address,
  Endpoint,
  EndpointCounters,
  LinkCounters,
  OnFound,
  OnSettled,
  PathInfo,
  Remote,
} from '#core/transport/interface.ts';
import { Links } from '#core/transport/links.ts';
import { decodeRequest, encodeResponse } from '#core/wire/client-codec.ts';
import type { ClientRequest, RequestBody, ResponseBody } from '#core/wire/client-messages.ts';
import { ManualClock } from './manual-clock.ts';

export interface Sent {
  readonly at: number;
  readonly to: Address;
  readonly request: ClientRequest;
}

/** Answers one request by calling `reply`, at once, later or never. */
export type Handler = (request: ClientRequest, reply: (body: ResponseBody) => void, sent: Sent) => void;

export const A = '10.0.0.1:7700';
export const B = '10.0.0.2:7700';
export const C = '10.0.0.3:7700';

export class FakeServers implements Endpoint {
  readonly boot = hex(new Uint8Array(16).fill(7));
  readonly address = '10.0.0.9:40000';
  readonly clusterId = '';
  readonly counters: EndpointCounters = zeroCounters();
  readonly sent: Sent[] = [];
  readonly suspected: Address[] = [];
  readonly handlers = new Map<Address, Handler>();
  readonly clock: ManualClock;
  latencyMs = 1;
  closed = false;
  /** When set, messages of this size and more are delivered only when the test calls the kept callbacks. */
  slowFromBytes = Number.POSITIVE_INFINITY;
  readonly slow: (() => void)[] = [];
  /** Notifies the client that a suspected server has completed a handshake. */
  found: OnFound = () => {};
  #handler: (from: Remote, message: Uint8Array) => void = () => {};

  constructor(clock: ManualClock) {
    this.clock = clock;
  }

  send(to: Address, message: Uint8Array, onOver?: OnSettled): boolean {
    const decoded = decodeRequest(message);
    if (!decoded.ok) throw new Error(`the client sent a malformed message: ${decoded.problem}`);
    const sent = { at: this.clock.now(), to, request: decoded.value };
    this.sent.push(sent);
    if (message.length >= this.slowFromBytes) this.slow.push(() => onOver?.(true));
    else onOver?.(true);
    this.clock.after(this.latencyMs, () => {
      const reply = (body: ResponseBody): void => this.respond(sent, body);
      this.handlers.get(to)?.(sent.request, reply, sent);
    });
    return true;
  }

  /** Sends a response to something that was sent, as if by the server that it was sent to. */
  respond({ request, to }: Sent, body: ResponseBody, attempt = request.attempt): void {
    const message = encodeResponse({ request: request.request, attempt, body });
    this.clock.after(this.latencyMs, () => this.deliver(message, to));
  }

  deliver(message: Uint8Array, from: Address): void {
    this.#heard.add(from);
    if (!this.closed)
      this.#handler({ boot: `server at ${from}`, keyClass: 'insecure', address: from }, message);
  }

  reply(): boolean {
    throw new Error('a client does not reply');
  }

  readonly #heard = new Set<Address>();
  /** When the last fragment of a large response arrived; null if none is arriving. */
  progressAt: number | null = null;

  diagnose(): null {
    return null;
  }

  pathInfo(to: Address): PathInfo | null {
    if (!this.#heard.has(to) && this.progressAt === null) return null;
    return { datagramBytes: DATAGRAM_BYTES_MAX, lostBytes: 0, progressAt: this.progressAt };
  }

  watch(): LinkCounters {
    return new Links().watch(A);
  }

  flush(): void {}

  suspect(to: Address): void {
    this.suspected.push(to);
  }

  onMessage(handler: (from: Remote, message: Uint8Array) => void): void {
    this.#handler = handler;
  }

  onFirstFragment(): void {}

  onFound(handler: OnFound): void {
    this.found = handler;
  }

  async close(): Promise<void> {
    this.closed = true;
  }

  /** The sent requests with this body type or operation type. */
  of(type: RequestBody['type'] | Operation['type']): Sent[] {
    return this.sent.filter(({ request: { body } }) => typeOf(body) === type || body.type === type);
  }
}

function typeOf(body: RequestBody): RequestBody['type'] | Operation['type'] {
  return body.type === 'operation' ? body.operation.type : body.type;
}

export const answer = (value = 0, ttlMs = 0, grantAttempt = 1): ResponseBody => ({
  type: 'answer',
  answer: { code: 0, reason: 'none', value, ttlMs } satisfies OperationResult,
  grantAttempt,
});

/** A state machine result that refuses the operation. */
export const noAnswer = (code: Code, reason: Reason, value = 0): ResponseBody => ({
  type: 'answer',
  answer: { code, reason, value, ttlMs: 0 },
  grantAttempt: 0,
});

export const refused = (code: Code, reason: Reason, leader = ''): ResponseBody => ({
  type: 'refused',
  code,
  reason,
  leader,
});

/** The response to a client's request for the members, which names no other server. */
const ONLY_MEMBER: ResponseBody = {
  type: 'status',
  status: {
    ...{ node: 'n1', version: '', cluster: 'bramble', clusterId: '00', leader: 'n1', term: 1 },
    ...{ members: [], health: '', insecure: true, uptimeMs: 1, metrics: [] },
  },
};

/** By request type or operation type: a handler, or the response to every such request. */
type Overrides = Partial<Record<string, Handler | ResponseBody>>;

/** A server that accepts every request: sessions from 1, tokens from 5, offsets and revisions from 1. */
export function willing(overrides: Overrides = {}): Handler {
  let sessions = 0;
  let tokens = 4;
  let others = 0;
  const sessionsByNonce = new Map<string, number>();
  return (request, reply, sent) => {
    const { body } = request;
    const override = overrides[typeOf(body)] ?? overrides[body.type];
    if (override !== undefined)
      return typeof override === 'function' ? override(request, reply, sent) : reply(override);
    switch (body.type) {
      case 'ping':
        return reply({ type: 'pong', node: 'n1' });
      case 'open-session': {
        const session = sessionsByNonce.get(body.nonce) ?? ++sessions;
        sessionsByNonce.set(body.nonce, session);
        return reply({ type: 'opened', session, hasTable: true });
      }
      case 'keep-alive':
        return reply({ type: 'kept-alive' });
      case 'renew':
        return reply({ type: 'renewed', ttlMs: 2_000, confirmedAttempt: request.attempt });
      case 'operation':
        if (body.operation.type === 'acquire') {
          return reply(answer(++tokens, Math.max(1_600, body.operation.ttlMs), request.attempt));
        }
        return reply(answer(body.operation.type === 'release' ? 0 : ++others));
      case 'read-log':
        return reply({ type: 'records', from: body.from, count: body.from, records: [] });
      case 'status':
        return body.followsMembers ? reply(ONLY_MEMBER) : undefined;
      default:
        throw new Error(`the fake server has no handler for ${body.type}`);
    }
  };
}

export interface Scene {
  readonly clock: ManualClock;
  readonly servers: FakeServers;
  readonly client: Client;
}

/** A client of those servers at A, B and C that have a handler, tried in that order. */
export function scene(
  handlers: Partial<Record<Address, Handler>>,
  given: Partial<Omit<ClientOptions, 'endpoint' | 'clock'>> & { readonly clock?: ManualClock } = {},
): Scene {
  const { clock = new ManualClock(), ...options } = given;
  const servers = new FakeServers(clock);
  for (const [address, handler] of Object.entries(handlers)) {
    if (handler !== undefined) servers.handlers.set(address, handler);
  }
  const client = new Client({
    endpoint: servers,
    clock,
    entropy: new Prng(1),
    servers: [A],
    ...options,
  });
  return { clock, servers, client };
}

/** A client of one `willing` server at A. */
export function oneServer(overrides: Overrides = {}, options: Parameters<typeof scene>[1] = {}): Scene {
  return scene({ [A]: willing(overrides) }, options);
}

/** Lets all pending promise callbacks run. */
export function flush(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}

/** Advances the clock. Most steps run no event, and then no promise callback can be pending. */
function hasRunEvents(clock: ManualClock, ms: number): boolean {
  const { count } = clock.events;
  clock.advance(ms);
  return clock.events.count > count;
}

/** Lets time pass in small steps, so that promise callbacks run in between. */
export async function pass(clock: ManualClock, ms: number, stepMs = 1): Promise<void> {
  await flush();
  for (let passed = 0; passed < ms; passed += stepMs) {
    if (hasRunEvents(clock, Math.min(stepMs, ms - passed))) await flush();
  }
}

/** Lets time pass until the promise settles, and returns its value or throws its error. */
export async function settled<T>(clock: ManualClock, promise: Promise<T>, withinMs = 60_000): Promise<T> {
  let done = false;
  const mark = (): void => {
    done = true;
  };
  promise.then(mark, mark);
  await flush();
  for (let passed = 0; !done; passed++) {
    if (passed > withinMs) throw new Error(`the promise did not settle within ${withinMs} ms`);
    if (hasRunEvents(clock, 1)) await flush();
  }
  return promise;
}
