// How `bramble fault` turns an agent's refusal into advice that the user can type.

import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import test from 'ava';
import { CommandError, EXIT } from '#cli/index.ts';
import { withFlagNames } from '../../../agent/commands/fault.ts';
import { readFault } from '../../../agent/faults/plan/request.ts';
import { faultView } from '../../support/cluster-view.ts';
import { bramble } from '../../support/processes.ts';

test('withFlagNames: turns field names into flags, and adds the units that the command line needs', (t) => {
  const errorFor = (body: object): string => {
    const problem = readFault(body, 'n1');
    return (withFlagNames(new CommandError(String(problem), EXIT.usage)) as CommandError).message;
  };
  t.is(errorFor({ kind: 'delay' }), 'A delay needs --delay: 1ms to 60000ms');
  t.is(
    errorFor({ kind: 'rate', kilobitsPerSecond: 0.5 }),
    '--rate is 0.5kbit; it must be 8kbit to 10000000kbit',
  );
  t.is(errorFor({ kind: 'kill', ttlSeconds: 7_200 }), '--ttl is 7200s; it must be 1s to 3600s');
  t.is(errorFor({ kind: 'loss', percent: 200 }), '--percent is 200; it must be 0.01 to 100');
  t.is(errorFor({ kind: 'loss', percent: 2, peer: 'n1' }), '--peer is n1 itself; a link has two ends');
});

test('fault clear: does not report the fault of an unresponsive agent as cleared', async (t) => {
  const fault = faultView({ kind: 'pause', node: 'n2', peer: null, expiresInMs: 8_000 });
  const agent = createServer((request, response) => {
    const isHere = request.url?.endsWith('here=1');
    response.end(JSON.stringify({ node: { id: 'n1' }, faults: isHere ? [] : [fault] }));
  });
  await new Promise<void>((resolve) => agent.listen(0, '127.0.0.1', resolve));
  t.teardown(() => agent.close());
  const agents = `127.0.0.1:${(agent.address() as AddressInfo).port}`;
  const { code, stderr } = await bramble(t, ['fault', 'clear', '--agents', agents]);
  t.is(code, EXIT.unreachable);
  t.regex(stderr, /an agent is not responding: n2 paused \(8 s left\)/);
});
