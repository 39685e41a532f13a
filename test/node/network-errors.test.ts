import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import test from 'ava';
import { inWords, NetworkErrors } from '#core/node/network-errors.ts';
import { eventually } from '../support/processes.ts';

test('NetworkErrors: reports a port on which nothing listens, until a datagram comes from that port', async (t) => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const address = `127.0.0.1:${socket.address().port}`;
  await new Promise<void>((closed) => socket.close(closed));
  const complaints = new NetworkErrors();
  t.teardown(() => complaints.close());
  for (let count = 0; count < 100; count++) complaints.onSent(address);
  t.is(complaints.about(address), null);
  await eventually(() => {
    complaints.onSent(address);
    return complaints.about(address) !== null;
  }, 'the network reports an error');
  t.regex(complaints.about(address) ?? '', /^no program listens there \(ECONNREFUSED\)\. Start the server/);
  complaints.onHeard(address);
  t.is(complaints.about(address), null);
});

test('inWords: on a Mac, the message for an unreachable host points to the local network permission', (t) => {
  t.regex(
    inWords('EHOSTUNREACH', 'darwin'),
    /Allow your terminal to use the local network in System Settings/,
  );
  t.notRegex(inWords('EHOSTUNREACH', 'linux'), /System Settings/);
  t.is(inWords('ENOBUFS', 'linux'), 'network error ENOBUFS');
});
