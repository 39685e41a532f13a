/**
 * Counts datagrams that the kernel dropped before the socket was read, from the last column of /proc/net/udp and
 * udp6. The kernel drops a datagram if the socket's buffer has no room or if the checksum is wrong.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';

/** Returns the drop count of the sockets bound to `port`, or null if the kernel does not report it. */
export async function socketDrops(root: string, port: number): Promise<number | null> {
  const portSuffix = `:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  let drops: number | null = null;
  for (const name of ['udp', 'udp6']) {
    const text = await readFile(join(root, 'proc/net', name), 'latin1').catch(() => '');
    for (const line of text.split('\n').slice(1)) {
      const fields = line.trim().split(/\s+/);
      if (fields[1]?.endsWith(portSuffix) === true) drops = (drops ?? 0) + Number(fields.at(-1));
    }
  }
  return drops;
}
