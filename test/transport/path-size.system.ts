// Three servers whose network carries packets of 1,280 bytes and silently drops larger ones, as tunnels do where ICMP
// is filtered.

import test from 'ava';
import { connect } from '../../core/index.ts';
import { KernelNetwork } from '../support/kernel-network.ts';

const PACKET_BYTES = 1_280;
/** Record sizes around each limit: one datagram, what servers would send on Ethernet, and several datagrams. */
const SIZES = [1, 1_100, 1_150, 1_180, 1_200, 1_232, 1_300, 1_400, 1_500, 2_500, 10_000, 300_000, 1_048_576];

test('a path of 1,280 bytes without ICMP carries records of every size, and status names it', async (t) => {
  const network = await KernelNetwork.start(t);
  network.narrow(PACKET_BYTES);
  const client = await connect({ servers: network.servers, insecure: true });
  t.teardown(() => client.close());
  await client.logs.create('sizes');
  for (const size of SIZES) await client.append('sizes', new Uint8Array(size).fill(size & 0xff));
  const { records } = await client.read('sizes');
  t.deepEqual(
    records.map(({ data }) => data.length),
    SIZES,
  );
  t.true(records.every(({ data }) => data.every((byte) => byte === (data.length & 0xff))));
  t.regex(
    network.inside('nft', 'list', 'table', 'inet', 'narrow'),
    /packets [1-9]/,
    'larger ones were tried',
  );
  const status = await client.status({ everyMember: true });
  const sizes = status.servers.flatMap((server) =>
    (server.status?.metrics ?? []).filter(({ name }) => name.startsWith('peer_datagram_bytes.')),
  );
  t.true(sizes.length > 0);
  t.true(sizes.every(({ value }) => value <= PACKET_BYTES));
});
