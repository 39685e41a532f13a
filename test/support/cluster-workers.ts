// A program in node:cluster: each of its two workers opens a socket and tells its address, which the first process
// prints.

import cluster from 'node:cluster';
import process from 'node:process';
import { openUdpSocket } from '#core/transport/udp.ts';

if (cluster.isPrimary) {
  const addresses: string[] = [];
  cluster.on('message', (_worker, address: string) => {
    addresses.push(address);
    if (addresses.length < 2) return;
    process.stdout.write(JSON.stringify(addresses));
    cluster.disconnect();
  });
  cluster.fork();
  cluster.fork();
} else {
  const { address } = await openUdpSocket({ host: '127.0.0.1', port: 0 });
  process.send?.(address);
  process.on('disconnect', () => process.exit());
}
