/** gRPC helpers: serve an object as a service of `feed.proto`, and call a remote service like a local object. */

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import {
  type ClientReadableStream,
  type ClientUnaryCall,
  credentials,
  loadPackageDefinition,
  Server,
  ServerCredentials,
  type ServerUnaryCall,
  type ServerWritableStream,
  type ServiceClientConstructor,
  type ServiceError,
  type sendUnaryData,
  status,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';
import { UnavailableError, UnknownOutcomeError } from 'bramble';
import { type FailureStatus, ServiceFailure } from './api.ts';

/** How long a call is retried before it fails with UNAVAILABLE. */
const RETRY_DEADLINE_MS = 15_000;
/** How often a pending call checks that its backend is still registered. */
const REGISTRY_POLL_MS = 250;

type Request = Record<string, unknown>;
type ServiceClient = InstanceType<ServiceClientConstructor>;
type Method = (request: Request, signal?: AbortSignal) => unknown;

const definition = loadSync(join(import.meta.dirname, '..', 'feed.proto'), { longs: Number, defaults: true });
const services = loadPackageDefinition(definition).feed as unknown as Record<
  string,
  ServiceClientConstructor
>;

function listMethods(service: string): { name: string; isStream: boolean }[] {
  const { service: methods } = services[service] as ServiceClientConstructor;
  return Object.values(methods).map((method) => ({
    name: method.originalName as string,
    isStream: method.responseStream,
  }));
}

// --- server -----------------------------------------------------------------------------------------------------------

/** Serves `implementation` on a free port of `host`. */
export async function serve(
  service: string,
  implementation: object,
  host: string,
): Promise<{ server: Server; address: string }> {
  const methods = implementation as Record<string, Method>;
  const server = new Server();
  const handlers = listMethods(service).map(({ name, isStream }): [string, UntypedHandleCall] => [
    name,
    isStream ? streamHandler(methods[name]!.bind(methods)) : unaryHandler(methods[name]!.bind(methods)),
  ]);
  server.addService((services[service] as ServiceClientConstructor).service, Object.fromEntries(handlers));
  const port = await new Promise<number>((resolve, reject) => {
    const done = (error: Error | null, port: number) => (error === null ? resolve(port) : reject(error));
    server.bindAsync(`${host}:0`, ServerCredentials.createInsecure(), done);
  });
  return { server, address: `${host}:${port}` };
}

function unaryHandler(method: Method) {
  return async ({ request }: ServerUnaryCall<Request, unknown>, reply: sendUnaryData<unknown>) => {
    try {
      reply(null, await method(request));
    } catch (error) {
      reply(toGrpcStatus(error));
    }
  };
}

function streamHandler(method: Method) {
  return async (call: ServerWritableStream<Request, unknown>) => {
    const disconnect = new AbortController();
    call.on('cancelled', () => disconnect.abort());
    try {
      for await (const message of method(call.request, disconnect.signal) as AsyncIterable<unknown>) {
        // Backpressure: a slow reader blocks only its own stream.
        if (!call.write(message))
          await new Promise((resolve) => call.once('drain', resolve).once('close', resolve));
      }
      call.end();
    } catch (error) {
      call.emit('error', toGrpcStatus(error));
    }
  };
}

function toGrpcStatus(error: unknown): { code: status; details: string } {
  if (error instanceof ServiceFailure) return { code: status[error.status], details: error.message };
  // The caller retries. Requests are idempotent, so this is safe even if the first attempt was applied.
  if (error instanceof UnavailableError || error instanceof UnknownOutcomeError)
    return { code: status.UNAVAILABLE, details: error.message };
  process.stderr.write(`${error instanceof Error ? error.stack : error}\n`);
  return { code: status.UNKNOWN, details: 'An internal error occurred.' };
}

// --- client -----------------------------------------------------------------------------------------------------------

interface Backend {
  readonly client: ServiceClient;
  /** Whether the backend is still in the registry. */
  readonly isRegistered: () => boolean;
}

interface Call {
  readonly name: string;
  readonly request: Request;
}

/** Retryable errors: the backend died, or its cluster currently has no leader. */
const TRANSIENT_STATUSES = [status.UNAVAILABLE, status.DEADLINE_EXCEEDED, status.CANCELLED, status.INTERNAL];

/** Returns a client stub for a service. Calls go round-robin to the registered backends. */
export function createStub<Api extends object>(service: string, addresses: () => readonly string[]): Api {
  const clients = new Map<string, ServiceClient>();
  let roundRobinCounter = 0;

  const nextBackend = (): Backend => {
    const registered = addresses();
    for (const [address, client] of clients) {
      if (registered.includes(address)) continue;
      client.close();
      clients.delete(address);
    }
    const address = registered[roundRobinCounter++ % registered.length];
    if (address === undefined)
      throw new ServiceFailure('UNAVAILABLE', `The ${service} service is unavailable. Try again soon.`);
    const client = clients.get(address) ?? connectTo(service, address);
    clients.set(address, client);
    return { client, isRegistered: () => addresses().includes(address) };
  };

  const callWithRetry = async (name: string, request: Request): Promise<unknown> => {
    const until = Date.now() + RETRY_DEADLINE_MS;
    for (;;) {
      try {
        return await call(nextBackend(), { name, request, until });
      } catch (error) {
        const failure = toFailure(error);
        if (failure.status !== 'UNAVAILABLE' || Date.now() > until) throw failure;
        await sleep(50);
      }
    }
  };

  const methods = listMethods(service).map(({ name, isStream }): [string, Method] => [
    name,
    isStream
      ? (request, signal) => readStream(nextBackend(), { name, request }, signal)
      : (request) => callWithRetry(name, request),
  ]);
  return Object.fromEntries(methods) as Api;
}

function connectTo(service: string, address: string): ServiceClient {
  // The services share a private network, which an outbound HTTP proxy cannot reach.
  const options = { 'grpc.enable_http_proxy': 0 };
  return new (services[service] as ServiceClientConstructor)(address, credentials.createInsecure(), options);
}

/** Sends one unary request. Rejects if the backend fails or does not respond. */
function call(
  backend: Backend,
  { name, request, until }: Call & { readonly until: number },
): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const pending: ClientUnaryCall = backend.client[name]!(request, { deadline: until }, done);
    const pollTimer = cancelIfDeregistered(backend, pending);
    function done(error: ServiceError | null, reply: unknown): void {
      clearInterval(pollTimer);
      if (error === null) resolve(reply);
      else reject(error);
    }
  });
}

async function* readStream(
  backend: Backend,
  { name, request }: Call,
  signal?: AbortSignal,
): AsyncGenerator<unknown> {
  const stream: ClientReadableStream<unknown> = backend.client[name]!(request);
  signal?.addEventListener('abort', () => stream.cancel(), { once: true });
  const pollTimer = cancelIfDeregistered(backend, stream);
  try {
    yield* stream;
  } catch (error) {
    if (signal?.aborted !== true) throw toFailure(error);
  } finally {
    clearInterval(pollTimer);
  }
}

/** Cancels a call when its backend leaves the registry, as a stalled process does when its lease expires. */
function cancelIfDeregistered({ isRegistered }: Backend, pending: { cancel(): void }): NodeJS.Timeout {
  return setInterval(() => isRegistered() || pending.cancel(), REGISTRY_POLL_MS);
}

function toFailure(error: unknown): ServiceFailure {
  if (error instanceof ServiceFailure) return error;
  const { code, details } = error as ServiceError;
  if (TRANSIENT_STATUSES.includes(code))
    return new ServiceFailure('UNAVAILABLE', 'The service is temporarily unavailable. Try again soon.');
  return new ServiceFailure(status[code] as FailureStatus, details);
}
