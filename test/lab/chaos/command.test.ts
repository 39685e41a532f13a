import test from 'ava';
import { CHAOS } from '../../../lab/chaos/chaos.ts';
import { SCENARIOS } from '../../../lab/chaos/scenarios.ts';
import { runCli } from '../../cli/support.ts';

test('chaos --list: names every scenario, on lines that fit a terminal', async (t) => {
  const { stdout } = await runCli(['chaos', '--list'], { commands: [CHAOS] });
  for (const { name } of SCENARIOS) t.regex(stdout, new RegExp(`^  ${name} `, 'm'));
  t.deepEqual(
    stdout.split('\n').filter((line) => line.length > 80),
    [],
  );
});
