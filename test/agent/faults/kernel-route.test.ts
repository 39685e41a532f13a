import { networkInterfaces } from 'node:os';
import test from 'ava';
import type { ServerStatus } from 'bramble';
import { kernelTarget } from '../../../agent/faults/kernel-route.ts';

test('kernelTarget: returns null for servers on one machine, because all programs share the loopback device', async (t) => {
  const way = (own: string, other: string) => {
    const members = Object.entries({ n1: own, n2: other }).map(([id, address]) => ({ id, address }));
    return kernelTarget({ node: 'n1', members } as unknown as ServerStatus, null);
  };
  t.is(await way('127.0.0.1:7700', '192.0.2.1:7700'), null);
  const addresses = Object.values(networkInterfaces()).flatMap((all) => all ?? []);
  const outer = addresses.find(({ internal, family }) => !internal && family === 'IPv4');
  if (outer !== undefined) t.is(await way(`${outer.address}:7700`, `${outer.address}:7701`), null);
});
