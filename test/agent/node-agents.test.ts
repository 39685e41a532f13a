// Which agents and which token the fault commands use for root on a node.

import test from 'ava';
import { updateJson } from '#host/installation/files.ts';
import { NodeConfig } from '#host/installation/node-config.ts';
import { AGENTS_FLAGS, chooseAgents, readNodeAgents } from '../../agent/agents-flags.ts';
import { probe, runCli } from '../cli/support.ts';
import { temporaryFolder } from '../support/processes.ts';

test('a node’s agents and token complete the flags, and never mix with those of another cluster', async (t) => {
  const config = new NodeConfig(temporaryFolder(t));
  t.is(readNodeAgents(config), null);
  updateJson(config.path('agent.json'), {
    listen: 'b:7710',
    agents: ['a:7710', 'b:7710'],
    tokenFile: '/node.token',
  });
  const command = probe({ flags: AGENTS_FLAGS });
  for (const [args, expected] of [
    [[], 'b:7710,a:7710 /node.token'],
    [['--token-file', '/node.token'], 'b:7710,a:7710 /node.token'],
    [['--agents', 'a'], 'a:7710 /node.token'],
    [['--agents', 'a,other'], 'a:7710,other:7710 null'],
    [['--token-file', '/lab.token'], '127.0.0.1:7710 /lab.token'],
  ] as const) {
    await runCli(['probe', ...args], { commands: [command] });
    const { agents, tokenFile } = chooseAgents(command.seen.context!, readNodeAgents(config));
    t.is(`${agents} ${tokenFile}`, expected);
  }
});
