// A node with cable and Wi-Fi in one network. Its faults must act on the interface that its datagrams leave through,
// not on the one that has its address.

import { execFileSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import test from 'ava';

const PROBE = fileURLToPath(new URL('./two-interfaces.ts', import.meta.url));

/** This setup disappears with its network namespace. */
const NETWORK = `
for name in eth0 wlan0; do
  ip link add $name type veth peer name far-$name
  ip link set $name up
  ip link set far-$name up
done
ip addr add 10.9.0.10/24 dev eth0 noprefixroute
ip addr add 10.9.0.11/24 dev wlan0 noprefixroute
ip route add 10.9.0.0/24 dev eth0 src 10.9.0.10 metric 100
ip route add 10.9.0.0/24 dev wlan0 src 10.9.0.11 metric 600
`;

function devices(address: string, more = ''): unknown {
  const script = `set -e\n${NETWORK}${more}\n'${process.execPath}' '${PROBE}' ${address}`;
  return JSON.parse(execFileSync('unshare', ['-n', 'sh', '-c', script], { encoding: 'utf8' }));
}

test('kernelWay: gives the device that the kernel sends through for each peer, and none if there is no route', (t) => {
  t.deepEqual(devices('10.9.0.11:7700'), { n2: 'eth0' });
  t.deepEqual(devices('10.9.0.11:7700', 'ip route add 10.8.0.0/24 dev wlan0'), { n2: 'eth0', n3: 'wlan0' });
  const bySource = 'ip rule add from 10.9.0.11 lookup 7\nip route add 10.9.0.0/24 dev wlan0 table 7';
  t.deepEqual(devices('10.9.0.11:7700', bySource), { n2: 'wlan0' });
  t.deepEqual(devices('10.9.0.11:7700', 'ip link set eth0 down'), { n2: 'wlan0' }, 'the cable is pulled');
});

test('kernelTarget: a fault for the clients of a single server acts on the device with its address', (t) => {
  t.deepEqual(devices('10.9.0.10:7700 clients'), { 'its clients': 'eth0' });
});
