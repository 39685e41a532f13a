// One contract for the real UDP socket and the simulator's.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import type { DatagramSocket } from '#core/transport/interface.ts';
import { openUdpSocket } from '#core/transport/udp.ts';
import { Network } from '#sim/world/network.ts';
import { eventually, type Teardown } from '../support/processes.ts';
import { runningWorld } from './world.ts';

type Open = (address?: string) => Promise<DatagramSocket>;

const MAKERS: Record<string, (t: Teardown) => Open> = {
  openUdpSocket: () => (address) =>
    openUdpSocket({ host: '127.0.0.1', port: Number(address?.split(':')[1] ?? 0) }),
  Network: (t) => {
    const { events, life } = runningWorld(t);
    const network = new Network(events, new Prng(1));
    let port = 7_700;
    return async (address) => network.bind(address ?? `10.0.0.1:${port++}`, 'host', life);
  },
};

for (const [name, make] of Object.entries(MAKERS)) {
  test(`${name}: datagrams of concurrent senders arrive whole, with their sources, and stay unchanged`, async (t) => {
    const open = make(t);
    const sockets = await Promise.all([open(), open(), open()]);
    for (const socket of sockets) t.teardown(() => socket.close());
    const [receiver] = sockets;
    const received: [Uint8Array, string][] = [];
    receiver.onDatagram((datagram, from) => received.push([datagram, from]));
    const sent: string[] = [];
    for (const size of [16, 100, 1_200]) {
      for (const socket of sockets) {
        const datagram = new Prng(sent.length).bytes(size);
        sent.push(`${socket.address} ${datagram.join()}`);
        socket.send(datagram, receiver.address);
      }
    }
    t.is(received.length, 0, 'nothing arrives during a send');
    await eventually(() => received.length === sent.length, 'all datagrams arrive');
    t.deepEqual(received.map(([datagram, from]) => `${from} ${datagram.join()}`).sort(), sent.sort());
  });

  test(`${name}: an address has one socket, and closing tolerates concurrent calls and later sends`, async (t) => {
    const open = make(t);
    const [socket, peer] = await Promise.all([open(), open()]);
    t.teardown(() => peer.close());
    await t.throwsAsync(open(socket.address));
    socket.send(new Uint8Array(16), peer.address);
    await t.notThrowsAsync(Promise.all([socket.close(), socket.close()]));
    t.notThrows(() => socket.send(new Uint8Array(16), peer.address));
  });
}
