/** `bramble elect`: campaign in a leader election, read its leader, or observe it. */

import { VALUE_BYTES_MAX } from '../../core/base/limits.ts';
import { escapeControls } from '../../core/base/printable.ts';
import type { Client, ElectionState } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG } from '../../host/connection/holder-name.ts';
import { notice } from '../../host/io/report.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { CONTAINER_FLAG, CONTAINER_HELP, runsJob } from '../../service-manager/container/container-flags.ts';
import { FOLDER_FLAGS, FOLDER_HELP } from '../../service-manager/folder/folder-flags.ts';
import { announceCheck, CHECK_FLAGS } from '../../service-manager/health/check-flags.ts';
import { PROBE_FLAGS, PROBE_HELP } from '../../service-manager/health/probe-flags.ts';
import { UNIT_FLAG, UNIT_HELP } from '../../service-manager/job/unit-flag.ts';
import { PREFER_FLAGS } from '../../service-manager/service/prefer-flags.ts';
import { readServiceOptions, STOP_FLAGS, STOP_HELP } from '../../service-manager/service/service-flags.ts';
import { WITH_FLAG, WITH_HELP } from '../../service-manager/service/with-flag.ts';
import { GRACE_FLAG, TTL_FLAG, WAIT_FLAG } from '../../service-manager/supervisor/hold-flags.ts';
import { CMD_EXIT_NOTES } from './lock.ts';

const CANDIDATE_FLAGS: readonly string[] = [
  'value',
  'ttl',
  'grace',
  'wait',
  'client-name',
  'unit',
  'container',
  'with',
  ...[...CHECK_FLAGS, ...PROBE_FLAGS, ...PREFER_FLAGS, ...STOP_FLAGS, ...FOLDER_FLAGS].map(
    ({ name }) => name,
  ),
];

export const ELECT: Command = {
  ...CLIENT_COMMAND,
  words: ['elect'],
  summary: 'Leader election: run CMD as the leader, or show who leads',
  details: [
    'An election is the lock NAME: its holder is the leader, and its fencing token identifies the leader’s term. The other candidates wait in FIFO order, indefinitely or for --wait. The leader resigns when CMD exits. With --value and no CMD, it prints its token and leads until Ctrl-C. If the cluster is unreachable at the start, bramble says so and waits for it, unless --timeout is set.',
    'CMD runs in this terminal, as it would without bramble. It receives the lock’s name and fencing token in BRAMBLE_LOCK and BRAMBLE_TOKEN. If the lock is lost, for example during a suspend, bramble terminates CMD and all its descendants.',
    'With --check, only a healthy node campaigns. A leader that becomes unhealthy terminates CMD, resigns, and campaigns again when it has recovered. The check also runs on standbys, so it must not depend on CMD.',
    'With --prefer on every candidate, the leader resigns in the same way once the preferred node has stood by for --prefer-after.',
    WITH_HELP,
    PROBE_HELP,
    STOP_HELP,
    UNIT_HELP,
    CONTAINER_HELP,
    FOLDER_HELP,
    '--leader prints the leader’s value, or an empty line if it published none. If there is no leader, it exits with 1. A dead leader is reported for at most its TTL, or twice that across a failover.',
    '--observe prints a line now and after each change: "leader", the token and the value, separated by tabs; "none"; or "unknown" after 2 s without a response from the cluster. Control characters in the value are escaped. With --json, both print {"election","type","token","value"}.',
  ],
  positionals: [{ name: 'NAME' }],
  child: 'optional',
  flags: [
    {
      name: 'value',
      type: 'text',
      placeholder: 'VALUE',
      help: 'the value to publish while leading, such as this node’s address',
      isFlagOnly: true,
    },
    { name: 'leader', type: 'switch', help: 'print the current leader’s value', isFlagOnly: true },
    { name: 'observe', type: 'switch', help: 'print each leader change, until Ctrl-C', isFlagOnly: true },
    TTL_FLAG,
    GRACE_FLAG,
    // A BRAMBLE_WAIT that is meant for `lock` must not end a campaign.
    { ...WAIT_FLAG, isFlagOnly: true },
    ...CHECK_FLAGS,
    ...PROBE_FLAGS,
    ...PREFER_FLAGS,
    WITH_FLAG,
    ...STOP_FLAGS,
    UNIT_FLAG,
    CONTAINER_FLAG,
    ...FOLDER_FLAGS,
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS, EXIT.lockLost],
  exitNotes: CMD_EXIT_NOTES,
  examples: [
    'bramble elect scheduler --value 10.0.0.11:8080 -- ./scheduler',
    'bramble elect scheduler --leader',
    'bramble elect scheduler --observe',
  ],
  async run(context) {
    const { settings, child } = context;
    const name = context.positionals[0] as string;
    const mode = ['leader', 'observe'].find((flag) => settings.switch(flag));
    if (mode === undefined) return campaign(context, name);
    if (child !== null) throw wrongUsage(`bramble elect: --${mode} takes no CMD`);
    const conflictingFlag = ['observe', ...CANDIDATE_FLAGS].find(
      (flag) => flag !== mode && settings.source(flag) === 'flag',
    );
    if (conflictingFlag !== undefined)
      throw wrongUsage(`bramble elect: --${mode} and --${conflictingFlag} are mutually exclusive`);
    const read = mode === 'leader' ? printLeader : observe;
    return withClient(
      context,
      (client) => read(context, client, name),
      mode === 'observe' ? { endless: true, startWait: {} } : {},
    );
  },
};

async function campaign(context: Context, name: string): Promise<number> {
  const value = context.settings.text('value');
  if (!runsJob(context) && value === null) {
    throw wrongUsage(
      'bramble elect: the command to run is missing; pass -- CMD, --value, --leader or --observe',
    );
  }
  if (Buffer.byteLength(value ?? '') > VALUE_BYTES_MAX)
    throw wrongUsage(`bramble elect: --value must have at most ${VALUE_BYTES_MAX} bytes`);
  const options = readServiceOptions(context);
  const { check } = options;
  // Only a unit's journal and a terminal show the check. cron would mail it, with any password in it.
  if (context.environment.BRAMBLE_UNIT !== undefined || (check !== null && context.output.errorIsTerminal))
    announceCheck(context, options);
  // Imported lazily: the wrapper process (job/wrapper.ts) also loads this file, and does not need these modules.
  return (await import('../../service-manager/service/run-elect.ts')).runElect(context, name, value, options);
}

async function printLeader(context: Context, client: Client, name: string): Promise<number> {
  const leader = await client.elections.leader(name);
  if (context.settings.switch('json'))
    await context.output.json(
      stateJson(name, leader === null ? { type: 'none' } : { type: 'leader', leader }),
    );
  else if (leader === null) notice(context, `Election "${name}" has no leader.`);
  else await context.output.line(leader.value ?? '');
  return leader === null ? EXIT.no : EXIT.fine;
}

async function observe({ output, settings }: Context, client: Client, name: string): Promise<number> {
  for await (const state of client.elections.observe(name)) {
    if (settings.switch('json')) await output.json(stateJson(name, state));
    else if (state.type !== 'leader') await output.line(state.type);
    else await output.line(`leader\t${state.leader.token}\t${escapeControls(state.leader.value ?? '')}`);
  }
  return EXIT.fine;
}

function stateJson(election: string, state: ElectionState): object {
  if (state.type !== 'leader') return { election, type: state.type };
  return { election, type: state.type, token: state.leader.token, value: state.leader.value };
}
