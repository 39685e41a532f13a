/**
 * Recognizes programs that only ask a daemon to run something. What they start is no descendant of CMD, so it survives
 * when the job is terminated.
 */

import { basename } from 'node:path';
import { isJournal } from '../../core/node/logger.ts';
import type { Context } from '../../host/parsing/command.ts';

const DAEMON_CLIENTS = ['docker', 'docker-compose', 'podman', 'podman-compose', 'systemctl'];
/** Programs whose arguments are another command. */
const LAUNCHERS = /^(sudo|doas|su|runuser|env|nice|ionice|nohup|setsid|timeout|flock|(ba|da|z)?sh)$/;

/** Returns the client that the command line runs, or else the first one among the names of the job's processes. */
export function findDaemonClient(
  command: readonly string[],
  processNames: readonly string[] = [],
): string | null {
  const program = basename(command[0] ?? '');
  const words = LAUNCHERS.test(program) ? command.join(' ').split(/[\s;&|()`'"]+/) : [program];
  const names = [...words.map((word) => word.replace(/^.*\/bin\//, '')), ...processNames];
  return names.find((name) => DAEMON_CLIENTS.includes(name)) ?? null;
}

/** cron mails whatever a job prints, so a script learns of the risk only when its command is really terminated. */
export function warnsInAdvance({ command, environment, output }: Context): boolean {
  const [word] = command.words;
  // A registered service holds no lock, and may run on any number of nodes.
  if (word === 'service') return false;
  if (word === 'elect' || word === 'vip' || output.errorIsTerminal) return true;
  // cron is a unit too, and its jobs may inherit systemd's variables. But their stderr is not the journal.
  return environment.BRAMBLE_UNIT !== undefined || isJournal(2);
}

export function daemonClientWarning(client: string, takesContainer: boolean): string {
  const advice =
    client === 'systemctl'
      ? `Run the service’s own program as CMD instead${takesContainer ? ', or use --unit UNIT' : ''}`
      : takesContainer
        ? 'For a Docker container, use --container NAME instead of CMD'
        : 'A container may then run on two nodes';
  return `Warning: if the lock is lost, bramble can stop the ${client} client, but not what ${client} has started. ${advice}`;
}

/** Says that the job was terminated, without claiming that for what a daemon runs. */
export function describeTermination(program: string, client: string | null, verb: string): string {
  if (client === null) return `${program} was ${verb}`;
  const subject = basename(program) === client ? `the ${client} client` : program;
  return `${subject} was terminated, but what ${client} has started may still be running`;
}
