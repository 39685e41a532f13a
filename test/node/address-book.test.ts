// Server names whose addresses change over time.

import test from 'ava';
import { AddressBook, withNames } from '#core/node/address-book.ts';
import { flush } from '../support/fake-servers.ts';
import { ManualClock } from '../support/manual-clock.ts';

test("AddressBook: a name maps to the resolver's last answer, and is looked up again as long as it is used", async (t) => {
  const clock = new ManualClock();
  const told: string[] = [];
  let answer: readonly string[] | null = null;
  let asked = 0;
  const book = new AddressBook({
    clock,
    isIPv6: false,
    logger: { log: (_level, message) => void told.push(message) },
    find: async () => {
      asked += 1;
      if (answer === null) throw Object.assign(new Error('unknown'), { code: 'ENOTFOUND' });
      return answer.map((address) => ({ address }));
    },
  });
  const now = async (): Promise<string | null> => {
    clock.advance(2_000);
    book.at('pi1.local:7700');
    await flush();
    return book.at('pi1.local:7700');
  };
  t.is(book.at('10.0.0.9:7700'), '10.0.0.9:7700');
  t.is(asked, 0);
  t.is(await now(), null);
  t.is(await now(), null);
  t.deepEqual(told, ['Cannot resolve "pi1.local": ENOTFOUND']);
  answer = ['::1', '10.0.0.1'];
  t.is(await now(), '10.0.0.1:7700');
  answer = ['10.0.0.2'];
  t.is(await now(), '10.0.0.2:7700');
  answer = null;
  t.is(await now(), '10.0.0.2:7700', 'a resolver outage changes nothing');
  t.is(asked, 5);
  const sent: string[] = [];
  const socket = withNames(
    { address: '', send: (_datagram, to) => sent.push(to), onDatagram: () => {}, close: async () => {} },
    book,
  );
  socket.send(new Uint8Array(1), 'pi1.local:7700');
  socket.send(new Uint8Array(1), 'pi2.local:7700');
  t.deepEqual(sent, ['10.0.0.2:7700']);
});

test('AddressBook: starts no second lookup of a name while the DNS server has not responded to the first', async (t) => {
  const clock = new ManualClock();
  const pending: ((addresses: { address: string }[]) => void)[] = [];
  const find = () => new Promise<{ address: string }[]>((resolve) => pending.push(resolve));
  const book = new AddressBook({ clock, isIPv6: false, logger: { log: () => {} }, find });
  for (let second = 0; second < 10; second++) {
    book.at('n1:7700');
    clock.advance(1_000);
  }
  t.is(pending.length, 1);
  pending[0]?.([{ address: '10.0.0.1' }]);
  await flush();
  t.is(book.at('n1:7700'), '10.0.0.1:7700');
  t.is(pending.length, 2);
});
