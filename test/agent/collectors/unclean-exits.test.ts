import { statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { StatusMetrics } from '../../../agent/collectors/status-metrics.ts';
import { UncleanExits } from '../../../agent/collectors/unclean-exits.ts';
import { temporaryFolder } from '../../support/processes.ts';

const run = (pid: number, isUnclean: boolean): StatusMetrics =>
  new StatusMetrics({
    metrics: [
      { name: 'pid', value: pid },
      { name: 'follows_unclean_exit', value: Number(isUnclean) },
    ],
  });

test('UncleanExits: counts each crash and reboot once for an hour, but no restart and no injected kill', (t) => {
  const folder = temporaryFolder(t);
  const path = join(folder, 'unclean-exits.json');
  writeFileSync(path, '');
  let exits = new UncleanExits(folder, 'first boot');
  for (const pid of [1, 2, 3]) exits.observe(run(pid, false), 0, 0);
  exits.excuse();
  exits.observe(run(4, true), 0, 0);
  t.deepEqual(exits.facts(0), {});
  exits.observe(run(5, true), 0, 0);

  const { ino } = statSync(path);
  exits = new UncleanExits(folder, 'first boot');
  exits.observe(run(5, true), 0, 0);
  t.deepEqual(exits.facts(0), { crashes: 1, reboots: 0 });
  t.is(statSync(path).ino, ino, 'a server that keeps running causes no write');

  exits = new UncleanExits(folder, 'after a power cut');
  exits.observe(run(5, true), 0, 600_000);
  exits = new UncleanExits(folder, 'after sudo reboot');
  exits.observe(run(5, false), 0, 700_000);
  t.deepEqual(exits.facts(700_000), { crashes: 1, reboots: 1 });
  t.deepEqual(exits.facts(3_700_000), { crashes: 0, reboots: 1 });
});
