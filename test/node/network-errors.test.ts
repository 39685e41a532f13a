import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import test from 'ava';
import { describeSocketError, NetworkErrors } from '#core/node/network-errors.ts';
import { eventually } from '../support/processes.ts';

test('NetworkErrors: reports a port on which nothing listens, until a datagram comes from that port', async (t) => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const address = `127.0.0.1:${socket.address().port}`;
  await new Promise<void>((closed) => socket.close(closed));
  const networkErrors = new NetworkErrors();
  t.teardown(() => networkErrors.close());
  for (let count = 0; count < 100; count++) networkErrors.onSent(address);
  t.is(networkErrors.describe(address), null);
  await eventually(() => {
    networkErrors.onSent(address);
    return networkErrors.describe(address) !== null;
  }, 'the network reports an error');
  t.regex(
    networkErrors.describe(address) ?? '',
    /^no program listens there \(ECONNREFUSED\)\. Start the server/,
  );
  networkErrors.onReceived(address);
  t.is(networkErrors.describe(address), null);
});

test('describeSocketError: on a Mac, the message for an unreachable host points to the local network permission', (t) => {
  t.regex(
    describeSocketError('EHOSTUNREACH', 'darwin'),
    /Allow your terminal to use the local network in System Settings/,
  );
  t.notRegex(describeSocketError('EHOSTUNREACH', 'linux'), /System Settings/);
  t.is(describeSocketError('ENOBUFS', 'linux'), 'network error ENOBUFS');
});
