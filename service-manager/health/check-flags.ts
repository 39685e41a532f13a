/** The flags of a health check, and their validation. */

import { notice } from '../../host/io/report.ts';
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

export function readTestTime({ command, settings }: Context, flag: string): number {
  const timeMs = settings.number(flag) as number;
  if (timeMs < 10 || timeMs > TIME_MS_MAX)
    throw wrongUsage(`${commandName(command)}: --${flag} must be 10ms to 24h`);
  return timeMs;
}

/** Reads what a check and a probe have in common. Returns null without the flag `kind`, which all `flags` require. */
export function readTest(context: Context, kind: 'check' | 'probe', flags: readonly Flag[]): Check | null {
  const { command, settings } = context;
  const invalid = (problem: string) => wrongUsage(`${commandName(command)}: ${problem}`);
  const line = settings.text(kind);
  if (line === null) {
    const unused = flags.find(({ name }) => settings.source(name) === 'flag');
    if (unused !== undefined) throw invalid(`--${unused.name} requires --${kind}`);
    return null;
  }
  if (line.trim() === '') throw invalid(`--${kind} must not be empty`);
  const failures = settings.number(`${kind}-failures`) as number;
  if (failures < 1) throw invalid(`--${kind}-failures must be at least 1`);
  const intervalMs = readTestTime(context, `${kind}-interval`);
  return { command: line, intervalMs, timeoutMs: readTestTime(context, `${kind}-timeout`), failures };
}

export const readCheck = (context: Context): Check | null => readTest(context, 'check', CHECK_FLAGS);

/**
 * Shows at a candidate's start whether a check that the owner meant to set has arrived. A service with a probe rarely
 * needs one, so its absence is then not mentioned.
 */
export function announceCheck(
  context: Context,
  { check, probe }: Readonly<Record<'check' | 'probe', Check | null>>,
): void {
  if (check !== null) notice(context, `Health check: ${check.command}`);
  else if (probe === null)
    notice(
      context,
      'No health check is set (--check or BRAMBLE_CHECK), so this node always counts as healthy.',
    );
}
