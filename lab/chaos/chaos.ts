/** Definition of `bramble chaos`. It imports run-chaos.ts lazily, so that other commands start faster. */

import { AGENTS_FLAGS } from '../../agent/agents-flags.ts';
import type { Command } from '../../host/parsing/command.ts';
import { JSON_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';

export const CHAOS: Command = {
  words: ['chaos'],
  family: 'client',
  summary: 'Inject faults under a client workload, and check the cluster’s safety guarantees',
  details: [
    'Clients lock, append, read and change keys while SCENARIO injects faults through the agents. Chaos then checks the history for linearizability, as bramble check does. --list shows the scenarios; the default is random.',
    'random and smoke leave out the faults that the cluster refuses, and say so. Any other scenario needs its faults, and exits with 4 if one is refused.',
    'It runs against the lab in --dir, or against the cluster given by --servers and --agents or their environment variables. With neither, it starts its own lab, even if this user has joined a cluster: --saved-cluster selects that one. Its locks, logs and keys have a unique prefix and are deleted at the end.',
    'Ctrl-C clears the faults immediately. If this program is killed, each fault expires by itself.',
  ],
  positionals: [{ name: 'SCENARIO', optional: true }],
  flags: [
    { name: 'list', type: 'switch', help: 'list the scenarios' },
    { name: 'dir', type: 'text', placeholder: 'DIR', help: 'the folder of a running bramble lab' },
    {
      name: 'saved-cluster',
      type: 'switch',
      help: 'run against the cluster that bramble init, join or the playbooks have saved',
      isFlagOnly: true,
    },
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
      isSecretFile: true,
      help: 'the encryption key for the servers',
    },
    {
      name: 'insecure',
      type: 'switch',
      help: 'run without an encryption key; the servers must also run with --insecure',
    },
    ...AGENTS_FLAGS,
    {
      name: 'duration',
      type: 'duration',
      placeholder: 'TIME',
      help: 'start no new round of faults after this time',
      default: '10s',
    },
    {
      name: 'seed',
      type: 'integer',
      placeholder: 'N',
      help: 'the random seed, to repeat an earlier run (default: a new seed, shown in the report and by the random scenario)',
    },
    {
      name: 'report',
      type: 'text',
      placeholder: 'FILE.html',
      help: 'write an HTML report with the timeline and any violations',
    },
    {
      name: 'history',
      type: 'text',
      placeholder: 'FILE',
      help: 'save the history of client operations (default: saved only if the run does not pass)',
    },
    JSON_FLAG,
  ],
  exits: [EXIT.no, EXIT.unknown, EXIT.refused, EXIT.unreachable],
  exitNotes: ['0 no violation · 1 a guarantee was violated · 3 the check was inconclusive'],
  examples: [
    'bramble chaos leader-killed',
    'bramble chaos --dir ./lab --report report.html',
    'bramble chaos random --duration 5m --servers pi1,pi2,pi3 --agents pi1,pi2,pi3 --key-file client.key --token-file agent.token',
  ],
  usesSavedSettings(settings, lacksKey) {
    if (settings.switch('list') || settings.text('dir') !== null) return false;
    // BRAMBLE_AGENTS alone does not count, since a shell's profile may set it for bramble fault.
    const namesCluster = settings.list('servers') !== null || settings.source('agents') === 'flag';
    return settings.switch('saved-cluster') || (namesCluster && lacksKey);
  },
  async run(context) {
    const { runChaos } = await import('./run-chaos.ts');
    return runChaos(context);
  },
};
