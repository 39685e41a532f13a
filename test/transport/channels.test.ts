import test from 'ava';
import { unhex } from '#core/base/bytes.ts';
import type { Channel } from '#core/transport/channel.ts';
import { Channels } from '#core/transport/channels.ts';
import type { KeyClass } from '#core/transport/interface.ts';
import { ManualClock } from '../support/manual-clock.ts';

test('Channels: distinguishes boots with a common prefix and key classes, and forgets an evicted boot', (t) => {
  const channels = new Channels(new ManualClock(), { others: 2 });
  const add = (keyClass: KeyClass, last: string): Channel => {
    const boot = last.padStart(32, 'f');
    const channel = { remote: { keyClass, boot }, bootBytes: unhex(boot), counter: 1, close: () => {} };
    channels.add(channel as unknown as Channel);
    return channel as unknown as Channel;
  };
  const isFound = (channel: Channel): boolean[] => [
    channels.get(channel.remote.keyClass, channel.remote.boot) === channel,
    channels.getByBytes(channel.remote.keyClass, channel.bootBytes) === channel,
  ];
  const [first, second] = [add('client', '1'), add('client', '2')];
  t.deepEqual([first, second].flatMap(isFound), [true, true, true, true]);
  t.is(channels.getByBytes('observer', second.bootBytes), null);
  channels.touch(first);
  const third = add('observer', '1');
  t.deepEqual([first, second, third].flatMap(isFound), [true, true, false, false, true, true]);
});
