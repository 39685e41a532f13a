// Runs in a network namespace with two interfaces on one subnet, and prints the devices chosen for network faults.

import type { ServerStatus } from 'bramble';
import { kernelTarget } from '../../../agent/faults/kernel-route.ts';

const members = Object.entries({ n1: process.argv[2], n2: '10.9.0.12:7700', n3: '10.8.0.13:7700' });
// The second argument asks for the clients of a single server.
const clients = process.argv[3] === 'clients';
const status = {
  node: 'n1',
  members: members.slice(0, clients ? 1 : undefined).map(([id, address]) => ({ id, address })),
};
const way = await kernelTarget(status as unknown as ServerStatus, null, { clients });
process.stdout.write(JSON.stringify(way?.devices ?? null));
