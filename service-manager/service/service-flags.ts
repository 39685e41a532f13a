/** The flags that say how a service stops, and the settings that `elect` and `vip` share. */

import { constants } from 'node:os';
import { commandName } from '../../host/parsing/arguments.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { runsJob } from '../container/container-flags.ts';
import { type FolderOptions, readFolder } from '../folder/folder-flags.ts';
import { type Check, readCheck } from '../health/check-flags.ts';
import { type ProbeSettings, readProbe } from '../health/probe-flags.ts';
import { describeDaemonStart } from '../job/daemon-starts.ts';
import type { PreferredNode } from '../life-cycle/preference.ts';
import { STOP_TIMEOUT_MS_MAX } from '../life-cycle/program-resource.ts';
import { readGrace, readTtl } from '../supervisor/hold-flags.ts';
import { readPreferredNode } from './prefer-flags.ts';
import { readPrimaryName } from './with-flag.ts';

/** These suspend or resume a process, and so cannot end it. */
const JOB_CONTROL = /^SIG(STOP|TSTP|TTIN|TTOU|CONT)$/;

export const STOP_FLAGS: readonly Flag[] = [
  {
    name: 'stop-signal',
    type: 'text',
    placeholder: 'SIGNAL',
    help: 'stop the service with this signal, such as SIGINT',
  },
  {
    name: 'stop-timeout',
    type: 'duration',
    placeholder: 'TIME',
    help: 'kill a service that has not stopped after this time',
  },
  {
    name: 'holder-wait',
    type: 'duration',
    placeholder: 'TIME',
    help: 'how long to wait for a holder that could not save its folder',
    default: '1m',
  },
];

export const STOP_HELP =
  'To stop the service, bramble sends --stop-signal, and kills it after --stop-timeout, or earlier if the lease ends. Without that timeout, a unit or a container gets the longer of --grace and its own stop timeout. CMD then gets --grace, unless you have signalled bramble: in that case it is killed only in a unit with --folder, in time for the final save.';

export interface StopOptions {
  readonly stopSignal: NodeJS.Signals | undefined;
  readonly stopTimeoutMs: number | null;
  readonly holderWaitMs: number;
}

export interface ServiceOptions extends StopOptions {
  /** For a rescue: why this node cannot add the service's address. */
  readonly findAddressObstacle?: () => Promise<string | null>;
  readonly ttlMs: number;
  readonly graceMs: number | null;
  readonly check: Check | null;
  readonly probe: ProbeSettings | null;
  readonly preferredNode: PreferredNode | null;
  readonly primaryName: string | undefined;
  readonly folder: FolderOptions | null;
}

/** Accepts what `kill` does: `SIGINT`, `int` and `2`. */
function parseSignal(text: string): NodeJS.Signals | undefined {
  const word = text.trim().toUpperCase();
  const found = Object.entries(constants.signals).find(
    ([name, number]) =>
      [name, name.slice('SIG'.length), String(number)].includes(word) && !JOB_CONTROL.test(name),
  );
  return found?.[0] as NodeJS.Signals | undefined;
}

export function readStopOptions(context: Context): StopOptions {
  const { command, settings } = context;
  const invalid = (flag: string, problem: string): Error =>
    wrongUsage(`${commandName(command)}: --${flag} ${problem}${settings.origins(flag)}`);
  for (const flag of ['stop-signal', 'stop-timeout'])
    if (settings.source(flag) === 'flag' && !runsJob(context))
      throw invalid(flag, 'requires -- CMD or --container or --unit');
  if (settings.source('holder-wait') === 'flag' && settings.text('folder') === null)
    throw invalid('holder-wait', 'requires --folder');
  const text = settings.text('stop-signal');
  const stopSignal = text === null ? undefined : parseSignal(text);
  if (text !== null && stopSignal === undefined)
    throw invalid(
      'stop-signal',
      `takes a signal that ends a process, such as SIGINT, not ${JSON.stringify(text)}`,
    );
  const stopTimeoutMs = settings.number('stop-timeout');
  // To systemd, 0 means no limit, and to Docker an immediate kill.
  if (stopTimeoutMs !== null && (stopTimeoutMs < 1 || stopTimeoutMs > STOP_TIMEOUT_MS_MAX))
    throw invalid('stop-timeout', `must be 1ms to ${formatDuration(STOP_TIMEOUT_MS_MAX)}`);
  return { stopSignal, stopTimeoutMs, holderWaitMs: settings.number('holder-wait') as number };
}

export function refuseDaemonStart({ command, child }: Context): void {
  const problem = describeDaemonStart(child ?? []);
  if (problem !== null) throw wrongUsage(`${commandName(command)}: ${problem}`);
}

export function readServiceOptions(context: Context): ServiceOptions {
  refuseDaemonStart(context);
  const ttlMs = readTtl(context);
  return {
    ttlMs,
    check: readCheck(context),
    probe: readProbe(context),
    preferredNode: readPreferredNode(context),
    primaryName: readPrimaryName(context),
    folder: readFolder(context),
    graceMs: readGrace(context, ttlMs),
    ...readStopOptions(context),
  };
}
