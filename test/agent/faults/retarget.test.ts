// How network faults follow changes of routes and addresses.

import test from 'ava';
import { CLIENTS } from '#core/base/faults.ts';
import { withAddresses, withRoutes } from '../../../agent/faults/retarget.ts';
import { ToolError } from '../../../agent/faults/run-tool.ts';
import { networkFault, PEERS } from './plan-kit.ts';

const fixed = networkFault({ kind: 'delay', delayMs: 40, peer: null });
const routed = { ...fixed, target: { ...fixed.target, own: '10.0.0.1:7700' } };

test('withRoutes: when Wi-Fi takes over from the cable, the fault moves and remembers the cable', (t) => {
  const { target } = withRoutes(routed, () => 'wlan0');
  t.deepEqual([target.devices, target.formerDevices], [{ n2: 'wlan0', n3: 'wlan0' }, ['eth0']]);
});

test('withRoutes: a fault for clients follows the routes to the peers, and stays on the device with the address', (t) => {
  const devices = { ...routed.target.devices, [CLIENTS]: 'eth0' };
  const { target } = withRoutes(
    { ...routed, peer: CLIENTS, target: { ...routed.target, devices } },
    () => 'wlan0',
  );
  t.deepEqual([target.devices, target.formerDevices], [{ n2: 'wlan0', n3: 'wlan0', [CLIENTS]: 'eth0' }, []]);
});

test('withRoutes: a fault has no device without a route, and gets it back with the route', (t) => {
  const unrouted = withRoutes(routed, () => null);
  t.deepEqual([unrouted.target.devices, unrouted.target.formerDevices], [{}, ['eth0']]);
  t.deepEqual(withRoutes(unrouted, () => 'eth0').target.devices, routed.target.devices);
});

test('withRoutes: a device that the user has named serves all peers, including a new member', (t) => {
  const grown = withAddresses(fixed, { peers: { ...PEERS, n4: '10.0.0.4:7700' } });
  t.deepEqual(withRoutes(grown, () => null).target.devices, { n2: 'eth0', n3: 'eth0', n4: 'eth0' });
});

test('withRoutes: a fault stays in place when the machine is too busy to report its routes', (t) => {
  const busy = (): never => {
    throw new ToolError('timed out');
  };
  t.is(withRoutes(routed, busy), routed);
});

test('withAddresses: a source address outlasts the server’s memory of it, until another peer has it', (t) => {
  const source = '10.0.0.12:7700';
  const learned = withAddresses(fixed, { peers: PEERS, sources: { n2: [source] } });
  t.deepEqual(withAddresses(learned, { peers: PEERS }).target.sources, { n2: [source], n3: [] });
  t.deepEqual(withAddresses(learned, { peers: { ...PEERS, n3: source } }).target.sources, { n2: [], n3: [] });
});
