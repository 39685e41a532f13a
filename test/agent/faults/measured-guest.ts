// Runs in user-mode Linux, for measured.system-soak.ts: injects tc faults between two servers until the receiver has
// measured them.

import { setTimeout as sleep } from 'node:timers/promises';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { runTool } from '../../../agent/faults/run-tool.ts';
import { TcInjector } from '../../../agent/faults/tc.ts';
import { KernelNetwork } from '../../support/kernel-network.ts';
import { eventually } from '../../support/processes.ts';
import { networkFault } from './plan-kit.ts';

// Everything ends when the guest switches off.
const network = await KernelNetwork.start({ teardown: () => {} }, { nodes: [1, 2], agents: [] });
const target = {
  type: 'network',
  owner: '10.0.0.1:7700',
  port: 7_700,
  peers: { n2: network.servers[1]! },
  devices: { n2: 'eth0' },
} as const;
const faults = [
  networkFault({ kind: 'delay', delayMs: 1_000, target }),
  ...(['duplicate', 'reorder', 'loss'] as const).map((kind) => networkFault({ kind, percent: 25, target })),
];
const onN1: typeof runTool = (tool, args, input) =>
  runTool(tool, ['-n', network.namespaceOf(1), ...args], input);
await new TcInjector(SILENT_LOGGER, onN1).reconcile(faults, []);
await eventually(async () => {
  await sleep(1_000);
  const { roundTripMs, duplicated, reordered, lost } = await network.way(2, 1);
  return roundTripMs > 250 && Math.min(duplicated, reordered, lost) >= 5;
}, 'n2 measures each fault');
process.stdout.write(`\nRESULT ${JSON.stringify(await network.way(1, 2))}\n`, () => process.exit(0));
