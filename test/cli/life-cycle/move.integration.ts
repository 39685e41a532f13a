// `bramble move` with real candidates. sim/services has it beside faults.

import test from 'ava';
import { eventually, sharedServer, temporaryFolder } from '../../support/processes.ts';
import { release } from '../../support/releases.ts';
import { elect, firstFolder, queued } from '../folder/commands.ts';

const shared = sharedServer(test);

test.serial('a service moves with its files to the named node, past another standby', async (t) => {
  const server = shared();
  const start = (node: string, folder = temporaryFolder(t)) =>
    elect(server, 'a', folder, ['--client-name', node]);
  const first = start('pi1', await firstFolder(t, server, 'a'));
  await first.line(/^has first$/);
  const second = start('pi2');
  await queued(server, 'a');
  t.regex((await server.run(['move', 'a', 'pi3'])).stderr, /^Cannot move a: pi3 is not standing by/);
  const third = start('pi3');
  await eventually(async () => (await server.run(['move', 'a', 'Pi3.local'])).code === 0, 'it moves');
  await third.line(/^has first -stopped$/);
  t.like(await server.run(['move', 'a', 'pi3']), { code: 0 });
  t.deepEqual([second.stdout, second.stderr, first.hasEnded], ['', '', false]);
});

test.serial('a move is refused with its reason', async (t) => {
  const server = shared();
  const { entry } = await release('b2578a75');
  const lead = ['--value', 'v', '--ttl', '30s', '--client-name', 'pi1'];
  await server.start(['elect', 'old', ...lead], { entry }).line(/\d/);
  await server.start(['elect', 'preferred', ...lead, '--prefer', 'pi1']).line(/\d/);
  await server.start(['elect', 'alone', ...lead]).line(/\d/);
  const reasons = {
    old: /earlier release/,
    preferred: /--prefer would/,
    alone: /no node is standing by/,
    typo: /no node holds it/,
  };
  for (const [name, reason] of Object.entries(reasons)) {
    const { code, stderr } = await server.run(['move', name]);
    t.regex(stderr, reason);
    t.is(code, 1);
  }
});
