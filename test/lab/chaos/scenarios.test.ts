// Which faults the scenarios inject into a cluster that refuses some of them.

import test from 'ava';
import { Prng } from '#sim/index.ts';
import type { FaultKind, FaultRequest } from '../../../agent/api.ts';
import { AgentError } from '../../../agent/faults/agents-client.ts';
import { EventLog } from '../../../lab/chaos/event-log.ts';
import { scenarioNamed } from '../../../lab/chaos/scenarios.ts';
import { Stage, type StageOptions } from '../../../lab/chaos/stage.ts';
import { Tally } from '../../../lab/clients/tally.ts';

class StageWithoutWaits extends Stage {
  override async idle(): Promise<void> {}
  override async waitUntilEnded(): Promise<void> {}
  override async waitUntilRecovered(): Promise<void> {}
  override async pauseHolder(): Promise<void> {}
}

/** `errorCode` returns the code with which the agent responds to a fault, or undefined to accept it. */
async function run(name: string, rounds: number, errorCode: (fault: FaultRequest) => string | undefined) {
  const injected: FaultRequest[] = [];
  const notices: string[] = [];
  const eventLog = new EventLog();
  const inject = async (fault: FaultRequest) => {
    const code = errorCode(fault);
    if (code !== undefined) throw new AgentError(`Cannot inject ${fault.kind} [${code}]`, 4, code);
    injected.push(fault);
    return { ...fault, id: 'n1-a', hand: 'tc' };
  };
  const stage = new StageWithoutWaits({
    agents: { inject },
    nodes: ['n1', 'n2', 'n3'],
    watcher: { leader: 'n1' },
    random: new Prng(85),
    signal: new AbortController().signal,
    tally: new Tally(),
    eventLog,
    emit: (event: string, text: string) => event === 'left-out' && notices.push(text),
  } as unknown as StageOptions);
  for (let round = 0; round < rounds; round++) await scenarioNamed(name).round(stage);
  return { injected, notices: notices.sort(), leftOut: [...eventLog.leftOut].sort() };
}

const withoutDiskFaults = ({ kind }: FaultRequest) =>
  kind.endsWith('-disk') ? 'faults-not-allowed' : undefined;

for (const name of ['random', 'smoke']) {
  test(`${name}: leaves out the kinds that the cluster refuses, and reports each once`, async (t) => {
    const { injected, notices, leftOut } = await run(name, 40, withoutDiskFaults);
    t.is(new Set(injected.map(({ kind }) => kind)).size, 9);
    t.deepEqual(leftOut, ['full-disk', 'slow-disk']);
    t.deepEqual(notices, [
      'left out: Cannot inject full-disk [faults-not-allowed]',
      'left out: Cannot inject slow-disk [faults-not-allowed]',
    ]);
  });

  test(`${name}: ends at an error that is no refusal of the fault`, async (t) => {
    for (const code of ['wrong-token', 'server-silent'])
      await t.throwsAsync(
        run(name, 1, () => code),
        { code },
      );
  });
}

test('random: replaces a refused fault, so that each round has one even without netem', async (t) => {
  const possible: FaultKind[] = ['partition', 'pause', 'kill'];
  const { injected } = await run('random', 40, ({ kind }) =>
    possible.includes(kind) ? undefined : 'not-possible',
  );
  t.true(injected.length >= 40);
});

test('random: does not count a kind as left out if another node accepts it', async (t) => {
  const { notices, leftOut } = await run('random', 40, ({ node }) =>
    node === 'n2' ? 'cannot-be-combined' : undefined,
  );
  t.not(notices.length, 0);
  t.deepEqual(leftOut, []);
});

test('random: a seed draws the same faults as in release 0.14.0 where nothing is refused', async (t) => {
  const { injected } = await run('random', 4, () => undefined);
  t.is(
    injected.map(({ kind, node, ttlSeconds }) => `${kind} ${node} ${ttlSeconds}`).join(', '),
    'slow-disk n2 3, reorder n2 3, full-disk n3 1, corrupt n1 3, loss n1 1, slow-disk n2 2, kill n3 3, slow-disk n1 2, loss n3 1',
  );
});

test('a scenario that needs a refused fault fails', async (t) => {
  for (const name of ['slow-disk', 'slow-cards', 'full-disk'])
    await t.throwsAsync(run(name, 1, withoutDiskFaults), { code: 'faults-not-allowed' });
});
