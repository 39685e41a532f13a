/**
 * Recognizes a CMD that is nothing but a request to Docker or systemd to start something. Its service would outlive a
 * lost lock, and --container or --unit runs it safely. daemon-clients.ts warns of the commands that only may do that.
 */

import { basename } from 'node:path';
import { splitCommandLine } from '../../host/installation/environment-file.ts';

interface Syntax {
  /** The options whose value is the next word. */
  readonly valued?: RegExp;
  /** How many arguments precede the command that a launcher runs. */
  readonly operands?: number;
}

const LAUNCHERS: ReadonlyMap<string, Syntax> = new Map([
  ['sudo', { valued: /^(-[a-zA-Z]*[CDghpRrTtUu]|--(user|group|chdir|prompt))$/ }],
  ['doas', { valued: /^-[a-z]*u$/ }],
  ['runuser', { valued: /^(-[ugG]|--(user|group))$/ }],
  ['env', { valued: /^(-[uC]|--(unset|chdir))$/ }],
  ['nice', { valued: /^(-n|--adjustment)$/ }],
  ['ionice', { valued: /^(-[cn]|--class(data)?)$/ }],
  ['timeout', { valued: /^(-[sk]|--(signal|kill-after))$/, operands: 1 }],
  ['flock', { valued: /^(-[wE]|--timeout)$/, operands: 1 }],
  ['exec', {}],
  ['nohup', {}],
  ['setsid', {}],
]);
const DOCKER: Syntax = { valued: /^(-[Hcl]|--(host|context|config|log-level|tls(cacert|cert|key)))$/ };
const SYSTEMCTL: Syntax = { valued: /^(-[HMtpsno]|--(host|machine|type|property|signal|job-mode))$/ };

const SHELL = /^(ba|da|z)?sh$/;
/** A script with one of these may have several commands. */
const SEPARATORS = /[;&|\n]/;
const ASSIGNMENT = /^[A-Za-z_]\w*=/;

function skipOptions(words: readonly string[], { valued }: Syntax): readonly string[] {
  let at = 0;
  while (words[at]?.startsWith('-')) at += valued?.test(words[at] as string) ? 2 : 1;
  return words.slice(at);
}

/** Removes the launchers and the variables before a command, and a shell whose script is only that command. */
function unwrap(command: readonly string[]): readonly string[] {
  const [first = '', ...rest] = command;
  if (ASSIGNMENT.test(first)) return unwrap(rest);
  const launcher = LAUNCHERS.get(basename(first));
  if (launcher !== undefined) return unwrap(skipOptions(rest, launcher).slice(launcher.operands ?? 0));
  if (!SHELL.test(basename(first))) return command;
  const operands = skipOptions(rest, {});
  const hasScript = rest
    .slice(0, rest.length - operands.length)
    .some((word) => /^-[a-z]*c[a-z]*$/.test(word));
  const script = operands[0]?.replaceAll('\\\n', '').trim() ?? '';
  return hasScript && !SEPARATORS.test(script.replaceAll('>&', '>'))
    ? unwrap(splitCommandLine(script))
    : command;
}

/** Returns the request, such as `docker run`, or null for any other command. */
function findRequest(command: readonly string[]): string | null {
  const [first = '', ...rest] = unwrap(command);
  const program = basename(first);
  if (program === 'docker') {
    const words = skipOptions(rest, DOCKER);
    const verb = words[words[0] === 'container' ? 1 : 0] ?? '';
    return /^(run|start|restart)$/.test(verb) ? `docker ${verb}` : null;
  }
  if (program === 'service') return /^(re)?start$/.test(rest[1] ?? '') ? `service ${rest[1]}` : null;
  if (program !== 'systemctl') return null;
  const [verb = ''] = skipOptions(rest, SYSTEMCTL);
  if (verb === 'enable' && rest.includes('--now')) return 'systemctl enable --now';
  return /^(start|restart|reload-or-restart)$/.test(verb) ? `systemctl ${verb}` : null;
}

/** Why this cannot be the CMD of a service, with the remedy. Null if it can. */
export function describeDaemonStart(command: readonly string[]): string | null {
  const request = findRequest(command);
  if (request === null) return null;
  const remedy = !request.startsWith('docker')
    ? 'Use --unit UNIT instead of CMD'
    : request === 'docker run'
      ? 'Create the container with docker create, and use --container NAME instead of CMD'
      : 'Use --container NAME instead of CMD';
  return `bramble cannot stop what ${request} starts, so the service could run on two nodes. ${remedy}`;
}
