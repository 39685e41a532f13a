/** Detects that this machine no longer has the address of its server, as after a new DHCP lease or a new router. */

import { isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import type { Logger } from '../../core/base/ports.ts';
import { parseAddress } from '../../core/transport/address.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { DATA_FOLDER } from '../../host/installation/paths.ts';
import type { ServerConfig } from './server-config.ts';

const CHECK_INTERVAL_MS = 5_000;

/** Only the server of the package's unit can be moved by `bramble init`. */
export const isMoving = (dataDir: string): boolean => dataDir === DATA_FOLDER && thisNode.isMoving();

export interface LostAddress {
  readonly cause: string;
  readonly remedy: string;
}

/** Each has its prefix length, if that is known. */
function ownHosts(): string[] {
  return Object.values(networkInterfaces())
    .flatMap((entries) => entries ?? [])
    .filter(({ family, internal }) => family === 'IPv4' && !internal)
    .map(({ address, cidr }) => cidr ?? address);
}

/** Null if the machine has the server's address, or the server has no fixed IPv4 address on a network. */
export function lostAddress(
  { listen, dataDir }: Pick<ServerConfig, 'listen' | 'dataDir'>,
  hosts = ownHosts,
): LostAddress | null {
  const host = parseAddress(listen)?.host ?? '';
  if (!isIPv4(host) || host === '0.0.0.0' || host.startsWith('127.')) return null;
  const all = hosts();
  const withoutPrefix = (own: string): string => own.replace(/\/.*/, '');
  if (all.map(withoutPrefix).includes(host)) return null;
  // A virtual address is a /32, and stays here only for a while.
  const inSubnets = all.filter((own) => !own.endsWith('/32'));
  const current = (inSubnets.length > 0 ? inSubnets : all).map(withoutPrefix);
  const cause = `this machine no longer has the address ${host}; it has ${current.join(', ') || 'none'}`;
  const next = current.length === 1 ? current[0] : 'NEW-ADDRESS';
  const move =
    dataDir === DATA_FOLDER
      ? `move the node with its data: sudo bramble init --listen ${next}`
      : `change --listen to ${next}, and record that address with bramble members add`;
  const first = current.length === 0 ? 'connect it to the network. If it gets another address, ' : '';
  return { cause, remedy: `${first}${move} (unless its disk is a clone of another node’s)` };
}

/** Logs each loss once. A socket stays bound to a lost address, so the server would otherwise only miss its peers. */
export function watchAddress(config: ServerConfig, logger: Logger): void {
  if (lostAddress(config, () => []) === null) return;
  let reported: string | undefined;
  setInterval(() => {
    const lost = lostAddress(config);
    if (lost !== null && lost.cause !== reported) logger.log('error', lost.cause, { do: lost.remedy });
    reported = lost?.cause;
  }, CHECK_INTERVAL_MS).unref();
}
