/**
 * The command line of `bramble chaos`. It loads run-chaos.ts only when it runs, so that other commands start
 * faster.
 */

import { AGENTS_FLAGS } from '../../agent/commands/agents-flags.ts';
import { type Command, EXIT, JSON_FLAG } from '../../core/cli/index.ts';

export const CHAOS: Command = {
  words: ['chaos'],
  family: 'client',
  summary: 'Inject faults while clients work, and check that the cluster keeps its promises',
  details: [
    'Clients lock, append, read and change keys while SCENARIO injects faults through the agents. Then chaos checks the answers, as bramble check does. --list names the scenarios; the default is the one called random.',
    'It works on the lab of --dir, or on the cluster of --servers and --agents (the environment may name them). With neither it starts a lab of its own. Its locks, logs and keys have names of their own and are deleted at the end.',
    'Ctrl-C ends the faults at once. If this program is killed, each fault ends when its time is over.',
  ],
  positionals: [{ name: 'SCENARIO', optional: true }],
  flags: [
    { name: 'list', type: 'switch', help: 'name the scenarios' },
    { name: 'dir', type: 'text', placeholder: 'DIR', help: 'the folder of a running bramble lab' },
    {
      name: 'servers',
      type: 'list',
      placeholder: 'HOST:PORT,…',
      help: 'servers of the cluster, in any order',
    },
    {
      name: 'key-file',
      type: 'text',
      placeholder: 'FILE',
      help: 'the key to talk to the servers with',
    },
    {
      name: 'insecure',
      type: 'switch',
      help: 'use no key; the servers must run with --insecure, too',
    },
    ...AGENTS_FLAGS,
    {
      name: 'duration',
      type: 'duration',
      placeholder: 'TIME',
      help: 'begin no new round of faults after this time',
      default: '10s',
    },
    {
      name: 'seed',
      type: 'integer',
      placeholder: 'N',
      help: 'repeat the choices of an earlier run (default: a new seed, which the report and the scenario random show)',
    },
    {
      name: 'report',
      type: 'text',
      placeholder: 'FILE.html',
      help: 'write a page with the time line, and with what was wrong',
    },
    {
      name: 'history',
      type: 'text',
      placeholder: 'FILE',
      help: 'keep what the clients asked and were told (without it, kept only if it is not linearizable)',
    },
    JSON_FLAG,
  ],
  exits: [EXIT.no, EXIT.unknown, EXIT.refused, EXIT.unreachable],
  exitNotes: ['0 all promises were kept · 1 one was broken · 3 the checker could not tell'],
  examples: [
    'bramble chaos leader-killed',
    'bramble chaos --dir ./lab --report report.html',
    'bramble chaos random --duration 5m --servers pi1,pi2,pi3 --agents pi1,pi2,pi3 --key-file client.key --token-file agent.token',
  ],
  async run(context) {
    const { runChaos } = await import('./run-chaos.ts');
    return runChaos(context);
  },
};
