/** The flags of a health check, and their validation. */

import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { wrongUsage } from '../../host/process/exit.ts';

const TIME_MS_MAX = 86_400_000;

export const CHECK_FLAGS: readonly Flag[] = [
  {
    name: 'check',
    type: 'text',
    placeholder: 'CMD',
    help: 'a health check: a shell command line that exits with 0 while this node is healthy',
  },
  {
    name: 'check-interval',
    type: 'duration',
    placeholder: 'TIME',
    help: 'the pause between two checks',
    default: '1s',
  },
  {
    name: 'check-timeout',
    type: 'duration',
    placeholder: 'TIME',
    help: 'a check that takes longer is killed, and has failed',
    default: '2s',
  },
  {
    name: 'check-failures',
    type: 'integer',
    placeholder: 'N',
    help: 'this many failures in a row make the node unhealthy; one success makes it healthy',
    default: '3',
  },
];

export interface Check {
  readonly command: string;
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly failures: number;
}

/** Returns null without --check. */
export function readCheck({ command, settings }: Context): Check | null {
  const invalid = (problem: string) => wrongUsage(`${commandName(command)}: ${problem}`);
  const line = settings.text('check');
  if (line === null) {
    const unused = CHECK_FLAGS.find(({ name }) => settings.source(name) === 'flag');
    if (unused !== undefined) throw invalid(`--${unused.name} requires --check`);
    return null;
  }
  if (line.trim() === '') throw invalid('--check must not be empty');
  const time = (flag: string): number => {
    const timeMs = settings.number(flag) as number;
    if (timeMs < 10 || timeMs > TIME_MS_MAX) throw invalid(`--${flag} must be 10ms to 24h`);
    return timeMs;
  };
  const failures = settings.number('check-failures') as number;
  if (failures < 1) throw invalid('--check-failures must be at least 1');
  return { command: line, intervalMs: time('check-interval'), timeoutMs: time('check-timeout'), failures };
}

/** The message at a candidate's start. It shows whether a check that the owner meant to set has arrived. */
export function describeCheck(check: Check | null): string {
  return check === null
    ? 'No health check is set (--check or BRAMBLE_CHECK), so this node always counts as healthy.'
    : `Health check: ${check.command}`;
}
