/**
 * The entry `bramble/rpc`: the `RPC_` functions that the lock service coursework prescribes.
 *
 *   const rpc = new RpcConnection({ insecure: true, profile: 'coursework' });
 *   await RPC_init(rpc, 0, 7700, 'localhost');       // 0, and rpc.message is "Connected!"
 *   await RPC_lock_acquire(rpc);                     // 0 when this client has the lock
 *   await RPC_append_file(rpc, 'file_7', 'hello\n'); // 0, 1 (no such file), 2 (not the holder)
 *   await RPC_lock_release(rpc);
 *   await RPC_close(rpc);                            // 0, and rpc.message is "Disconnected!"
 *
 * Each call resolves to its code (see CODES), and `rpc.message` then describes the result. A call rejects only if
 * there is no code: the outcome is unknown after a timeout, or RPC_init was not called first.
 */

import type { Code } from './base/codes.ts';
import { UsageError } from './base/errors.ts';
import { type Logger, SILENT_LOGGER } from './base/ports.ts';
import { checkNoOptions, knownOptions } from './client/options/validate-names.ts';
import { RpcCalls, type RpcProfile } from './client/rpc.ts';
import { checkClientName } from './client/session/name-announcer.ts';
import { openClientEndpoint } from './node/client-endpoint.ts';
import { nodeClock } from './node/clock.ts';
import { nodeEntropy } from './node/crypto.ts';
import { keepAlive } from './node/host-lookup.ts';
import { ownProgramName } from './node/program-name.ts';
import { ServerList, withPorts } from './node/resolve.ts';

export { CODE_TABLE, CODES, type Code, type CodeRow } from './base/codes.ts';
export {
  BrambleError,
  LockLostError,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from './base/errors.ts';
export type { RpcProfile } from './client/rpc.ts';

export { KeyFileError } from './node/keys-file.ts';

/** The options of an RpcConnection. */
export interface RpcOptions {
  /** The path of a key file with the role client. Set exactly one of `keyFile`, `key` and `insecure`. */
  readonly keyFile?: string | undefined;
  /** The contents of a key file. */
  readonly key?: string | undefined;
  /** If true, disables encryption and authentication. The servers must also run in insecure mode. */
  readonly insecure?: boolean | undefined;
  /**
   * 'coursework': the client retransmits every 2 s, fails after 5 attempts, and waits 1 s after an ACK. The lock's
   * lease lasts 2 s and is not renewed.
   *
   * 'default': the client adapts its timeouts to the measured round-trip time, and renews the lease.
   */
  readonly profile?: RpcProfile | undefined;
  /** The name shown as the lock's holder; see `ConnectOptions.name`. */
  readonly name?: string | undefined;
  /** Receives warnings, such as a lost lock. By default nothing is logged. */
  readonly logger?: Logger | undefined;
}

const checkOptions = knownOptions<RpcOptions>('{ insecure: true, profile: "coursework" }', {
  keyFile: 'value',
  key: 'value',
  insecure: 'value',
  profile: 'value',
  name: 'value',
  logger: 'value',
});

/**
 * A connection to one server or cluster, with a single lock named "files". It runs one call at a time and queues the
 * rest.
 */
export class RpcConnection {
  /** The implementation behind the `RPC_` functions. */
  readonly calls: RpcCalls;

  constructor(options: RpcOptions) {
    checkOptions(options, 'Cannot connect');
    const { profile = 'default', name = ownProgramName(), logger = SILENT_LOGGER } = options;
    checkClientName(name, 'name', 'Cannot connect');
    if (profile !== 'default' && profile !== 'coursework') {
      throw new UsageError(`Cannot connect: profile is "${profile}", neither "coursework" nor "default"`);
    }
    this.calls = new RpcCalls(
      {
        clock: nodeClock,
        entropy: nodeEntropy,
        name,
        logger,
        open: async (sourcePort, serverPort, serverHost) => {
          const warn = (problem: string): void => logger.log('warn', problem);
          const list = new ServerList(withPorts(serverHost, serverPort));
          const servers = await keepAlive(list.resolve(warn));
          // The socket uses the address family of the first server. Servers without an address of that family are
          // skipped.
          const isIPv6 = servers[0]?.[0]?.startsWith('[') === true;
          const sameFamily = (all: typeof servers) =>
            all.map(([first]) => first as string).filter((server) => server.startsWith('[') === isIPv6);
          const towards = sameFamily(servers);
          const lookUp = list.lookUp(sameFamily);
          const localAddress = `${isIPv6 ? '[::]' : '0.0.0.0'}:${sourcePort}`;
          const endpoint = await openClientEndpoint({ ...options, logger, localAddress, towards });
          return { endpoint, servers: towards, lookUp };
        },
      },
      profile,
    );
  }

  /** Describes the result of the last call. */
  get message(): string {
    return this.calls.message;
  }
}

/**
 * Binds `srcPort` (0 for any free port) and connects to the server. `dstAddress` may be a list of servers, between
 * which the client fails over. Write a server whose port is not `dstPort` as `host:port`.
 *
 * @throws UnreachableError if no server responds
 */
export async function RPC_init(
  rpc: RpcConnection,
  srcPort: number,
  dstPort: number,
  dstAddress: string | readonly string[],
): Promise<Code> {
  checkNoOptions(arguments[4], 'Cannot connect');
  return rpc.calls.init(srcPort, dstPort, dstAddress);
}

/**
 * Waits for the lock, and resolves to 0 when this client holds it. The lock is reentrant: each acquire needs its own
 * release.
 */
export async function RPC_lock_acquire(rpc: RpcConnection): Promise<Code> {
  checkNoOptions(arguments[1], 'Cannot acquire the lock');
  return rpc.calls.acquire();
}

/** Appends one record: 0, 1 (no such file), 2 (this client is not, or no longer, the lock's holder), 4 (malformed). */
export async function RPC_append_file(
  rpc: RpcConnection,
  fileName: string,
  data: string | Uint8Array,
): Promise<Code> {
  checkNoOptions(arguments[3], 'Cannot append');
  return rpc.calls.append(fileName, data);
}

/** Releases the lock: 0, or 2 if this client does not hold the lock, or no longer does. */
export async function RPC_lock_release(rpc: RpcConnection): Promise<Code> {
  checkNoOptions(arguments[1], 'Cannot release the lock');
  return rpc.calls.release();
}

/**
 * Ends the session, which releases its lock, and closes the socket. The socket is closed even if the server does not
 * respond; with the profile 'coursework' the call then rejects.
 */
export function RPC_close(rpc: RpcConnection): Promise<Code> {
  return rpc.calls.close();
}
