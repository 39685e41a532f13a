// Three servers whose network silently drops packets above a size, as tunnels do where ICMP is filtered.

import test from 'ava';
import { connect } from '../../core/index.ts';
import { KernelNetwork } from '../support/kernel-network.ts';
import { eventually } from '../support/processes.ts';

/** The path shrinks in these steps while the cluster runs. */
const PACKET_BYTES = [1_280, 1_240, 576];
const IPV4_UDP_HEADER_BYTES = 28;
/** Record sizes around each limit: one datagram, what servers would send on Ethernet, and several datagrams. */
const SIZES = [
  1, 460, 480, 700, 1_100, 1_160, 1_180, 1_200, 1_232, 1_300, 1_400, 1_500, 2_500, 10_000, 300_000, 1_048_576,
];

test('a path that shrinks to 576 bytes without ICMP carries records of every size, and status reports the size', async (t) => {
  const network = await KernelNetwork.start(t);
  const client = await connect({ servers: network.servers, insecure: true });
  t.teardown(() => client.close());
  for (const packetBytes of PACKET_BYTES) {
    network.narrow(packetBytes);
    const log = `sizes-${packetBytes}`;
    await client.logs.create(log);
    for (const size of SIZES) await client.append(log, new Uint8Array(size).fill(size & 0xff));
    // A new client has to find the size by itself, first for a response.
    const reader = await connect({ servers: network.servers, insecure: true });
    t.teardown(() => reader.close());
    t.is((await reader.read(log, { from: SIZES.indexOf(1_160), limit: 1 })).records[0]?.data.length, 1_160);
    const { records } = await reader.read(log);
    t.deepEqual(
      records.map(({ data }) => data.length),
      SIZES,
    );
    t.true(records.every(({ data }) => data.every((byte) => byte === (data.length & 0xff))));
    await eventually(async () => {
      const { servers, leader } = await client.status({ everyMember: true });
      const metrics = servers.find(({ status }) => status?.node === leader)?.status?.metrics ?? [];
      const sizes = metrics.filter(({ name }) => name.startsWith('peer_datagram_bytes.'));
      return sizes.length === 2 && sizes.every(({ value }) => value + IPV4_UDP_HEADER_BYTES <= packetBytes);
    }, 'the leader reports the size of both paths');
  }
  t.regex(
    network.inside('nft', 'list', 'table', 'inet', 'narrow'),
    /packets [1-9]/,
    'larger ones were tried',
  );
});
