/**
 * The package `bramble/testing`: a real server for an application's tests, which can take a lock or the whole cluster
 * away from its clients.
 *
 *   await using server = await startServer();
 *   const client = await server.connect();
 *   const lock = await client.lock('report');
 *   await server.revokeLock('report');
 */

import { UsageError } from '../base/errors.ts';
import { checkLockName } from '../client/options/arguments.ts';
import { checkNoOptions, knownOptions } from '../client/options/validate-names.ts';
import { type Client, type ConnectOptions, connect } from '../index.ts';
import { ServerProcess } from './server-process.ts';

/** The options of `startServer`. */
export interface TestServerOptions {
  /** If true, also starts an HTTP gateway that needs no API token. */
  readonly gateway?: boolean | undefined;
}

/** A single server on a free loopback port, with its own temporary data. It ends with this process at the latest. */
export interface TestServer {
  /** The options of `connect`, for an application that opens its own client. */
  readonly options: { readonly servers: readonly string[]; readonly insecure: true };
  /** The BRAMBLE_* variables that point a child process, or `connect()` without options, at this server. */
  readonly env: Readonly<Record<string, string>>;
  /** The gateway's URL, or null without a gateway. */
  readonly gateway: string | null;
  /** Opens a client, which `stop` closes. */
  connect(options?: ConnectOptions): Promise<Client>;
  /**
   * Takes a lock from its holders. Their fenced writes fail at once, and their signals abort within a quarter of the
   * TTL. Rejects if no client holds the lock or waits for it.
   */
  revokeLock(name: string): Promise<void>;
  /** Cuts all clients and the gateway off until `reconnect`. The server keeps running, so leases and keys expire. */
  disconnect(): Promise<void>;
  /** Ends the outage. */
  reconnect(): Promise<void>;
  /** Closes the clients from `connect`, stops the server, and removes its data. */
  stop(): Promise<void>;
  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

const checkOptions = knownOptions<TestServerOptions>('{ gateway: true }', { gateway: 'switch' });

/** From `bramble/testing`: starts a server in a child process, and resolves when it serves requests. */
export async function startServer(options: TestServerOptions = {}): Promise<TestServer> {
  const action = 'Cannot start the test server';
  checkOptions(options, action);
  const child = new ServerProcess(options.gateway ? ['--gateway'] : []);
  const { servers, gateway } = await child.ready(action);
  const clients: Client[] = [];
  let stopping: Promise<void> | null = null;
  const reconnect = (): Promise<void> => child.request('Cannot end the outage', { type: 'reconnect' });
  const shutDown = async (): Promise<void> => {
    // During an outage, closing a client would wait for the server.
    await reconnect().catch(() => {});
    await Promise.all(clients.map((client) => client.close()));
    await child.stop();
  };
  const stop = (): Promise<void> => (stopping ??= shutDown());
  return {
    options: { servers, insecure: true },
    // An empty variable counts as unset, so it hides the key file of the developer's own cluster.
    env: { BRAMBLE_SERVERS: servers.join(), BRAMBLE_INSECURE: '1', BRAMBLE_KEY_FILE: '' },
    gateway,
    async connect(clientOptions = {}) {
      if (stopping !== null) throw new UsageError('Cannot connect: the test server is stopped');
      const security = { insecure: true, keyFile: undefined, key: undefined };
      const client = await connect({ ...clientOptions, servers, ...security });
      clients.push(client);
      return client;
    },
    async revokeLock(lock) {
      const revoke = `Cannot revoke lock "${lock}"`;
      checkLockName(lock, revoke);
      checkNoOptions(arguments[1], revoke);
      await child.request(revoke, { type: 'revoke-lock', lock });
    },
    async disconnect() {
      const disconnect = 'Cannot start the outage';
      checkNoOptions(arguments[0], disconnect);
      await child.request(disconnect, { type: 'disconnect' });
    },
    reconnect,
    stop,
    [Symbol.asyncDispose]: stop,
  };
}
