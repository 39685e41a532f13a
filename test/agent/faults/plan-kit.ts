// Builds faults in the form in which the guard keeps them, for tests.

import type { NetworkFault } from '../../../agent/faults/guard-protocol.ts';

/** Without a host, the tags in the expected tc commands depend only on the port. */
export const OWNER = ':7700';
export const PEERS = { n2: '10.0.0.2:7700', n3: '10.0.0.3:7701' };

/** Routes all peers through one device. */
export const devicesTo = (peers: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(Object.keys(peers).map((node) => [node, 'eth0']));

export function networkFault(fault: Partial<NetworkFault> & Pick<NetworkFault, 'kind'>): NetworkFault {
  return {
    id: `n1-${fault.kind}`,
    node: 'n1',
    peer: 'n2',
    direction: 'out',
    hand: 'tc',
    endsAt: 60_000,
    target: { type: 'network', port: 7_700, owner: OWNER, peers: PEERS, devices: devicesTo(PEERS) },
    ...fault,
  };
}
