// The links of a group on real sockets, which any user of the machine can reach.

import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import test, { type ExecutionContext } from 'ava';
import type { Link, LinkMessage } from '#service-manager/life-cycle/group-link.ts';
import { pathOf, SocketLinks } from '#service-manager/service/local-links.ts';

// Only Linux has abstract sockets.
const linuxTest = process.platform === 'linux' ? test : test.skip;
const KEY = randomBytes(32);

function setUp(t: ExecutionContext) {
  const address = randomUUID();
  const ended = new AbortController();
  t.teardown(() => ended.abort());
  // No link keeps its process running.
  const timer = setInterval(() => {}, 1_000);
  t.teardown(() => clearInterval(timer));
  const warnings: string[] = [];
  const accepted: Link[] = [];
  const first = Promise.withResolvers<Link>();
  const linksWith = (key = KEY) => new SocketLinks(Promise.resolve(key), (text) => warnings.push(text));
  const listen = () =>
    linksWith().listen(address, ended.signal, (link) => {
      t.teardown(() => link.close());
      accepted.push(link);
      first.resolve(link);
    });
  const connectPlainly = (): Socket =>
    connect({ path: pathOf(address), signal: ended.signal }).on('error', () => {});
  return { address, warnings, accepted, first: first.promise, linksWith, listen, connectPlainly };
}

linuxTest(
  'members with the same key exchange messages, however many idle connections there are',
  async (t) => {
    const { address, first, linksWith, listen, connectPlainly } = setUp(t);
    t.is(await linksWith().connect(address), null);
    t.true(await listen());
    t.false(await listen());
    await Promise.any(Array.from({ length: 70 }, () => once(connectPlainly().resume(), 'close')));
    const link = await linksWith().connect(address);
    const received = new Promise<LinkMessage>((resolve) => link?.listen(resolve, () => {}));
    (await first).send({ type: 'up', remainingMs: 5 });
    t.deepEqual(await received, { type: 'up', remainingMs: 5 });
  },
);

linuxTest('a dependent ignores a primary with another key, and says so once', async (t) => {
  const { address, warnings, accepted, linksWith, listen } = setUp(t);
  await listen();
  const links = linksWith(randomBytes(32));
  t.deepEqual([await links.connect(address), await links.connect(address)], [null, null]);
  t.is(warnings.length, 1);
  t.deepEqual(accepted, []);
});

linuxTest(
  'a process without the key cannot become a dependent, also with the primary’s own proof',
  async (t) => {
    const { accepted, listen, connectPlainly } = setUp(t);
    await listen();
    const socket = connectPlainly();
    socket.write(`${process.hrtime.bigint()} nonce\n`);
    const [response] = await once(socket, 'data');
    socket.write(String(response).split(' ')[1] as string);
    await once(socket, 'close');
    t.deepEqual(accepted, []);
  },
);

linuxTest('a process that had the address before the primary cannot stand between the members', async (t) => {
  const { address, accepted, linksWith, listen, connectPlainly } = setUp(t);
  const former = createServer().listen(pathOf(address));
  const connecting = linksWith().connect(address);
  const [socket] = (await once(former, 'connection')) as [Socket];
  former.close();
  t.true(await listen());
  socket.pipe(connectPlainly()).pipe(socket);
  t.is(await connecting, null);
  t.deepEqual(accepted, []);
});
