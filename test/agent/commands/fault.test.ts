// How `bramble fault` turns an agent's refusal into advice that the user can type.

import test, { type ExecutionContext } from 'ava';
import { EXIT } from '#host/process/exit.ts';
import type { FaultView } from '../../../agent/api.ts';
import { FLAG_TERMS } from '../../../agent/commands/fault.ts';
import { readFault } from '../../../agent/faults/plan/request.ts';
import { faultView } from '../../support/cluster-view.ts';
import { bramble } from '../../support/processes.ts';
import { serve } from '../serve.ts';

test('fault add: an invalid request is described with flags, and with the units that the command line needs', (t) => {
  const errorFor = (body: object): unknown => readFault(body, 'n1', FLAG_TERMS);
  t.is(errorFor({ kind: 'delay' }), 'A delay needs --delay: 1ms to 60000ms');
  t.is(
    errorFor({ kind: 'rate', kilobitsPerSecond: 0.5 }),
    '--rate is 0.5kbit; it must be 8kbit to 10000000kbit',
  );
  t.is(errorFor({ kind: 'kill', ttlSeconds: 7_200 }), '--ttl is 7200s; it must be 1s to 3600s');
  t.is(errorFor({ kind: 'loss', percent: 200 }), '--percent is 200; it must be 0.01 to 100');
  t.is(errorFor({ kind: 'loss', percent: 2, peer: 'n1' }), '--peer is n1 itself; a link has two ends');
});

/** Runs `fault clear` against the agent of n1, which does not reach that of n2. */
async function clearBesideHungAgent(t: ExecutionContext, faults: readonly FaultView[], ...flags: string[]) {
  const agent = await serve(t, (_, response) => {
    const nodes = [{ id: 'n2', agent: hung, health: 'agent not responding' }];
    response.end(JSON.stringify({ node: { id: 'n1' }, nodes, faults, unreached: ['n2'] }));
  });
  const hung = await serve(t, () => {});
  return bramble(t, ['fault', 'clear', '--agents', `${hung},${agent}`, ...flags]);
}

test('fault clear: names an unresponsive agent, and fails only if a known fault remains there', async (t) => {
  const fault = faultView({ kind: 'pause', node: 'n2', peer: null, expiresInMs: 8_000 });
  const [remaining, none, json] = await Promise.all([
    clearBesideHungAgent(t, [fault]),
    clearBesideHungAgent(t, []),
    clearBesideHungAgent(t, [], '--json'),
  ]);
  t.is(remaining.code, EXIT.unreachable);
  t.regex(remaining.stderr, /not responding: n2 paused \(8 s left\)\. Check the agent of n2/);
  t.is(none.code, EXIT.fine);
  t.regex(none.stderr, /Cleared all known faults, but the agent of n2 did not respond/);
  t.deepEqual(JSON.parse(json.stdout.toString()), { id: null, cleared: true, unreached: ['n2'] });
});
