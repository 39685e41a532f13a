/** The flags of a probe, which tests the running service, and their validation. */

import type { Context, Flag } from '../../host/parsing/command.ts';
import { type Check, readTest, readTestTime } from './check-flags.ts';

export const PROBE_FLAGS: readonly Flag[] = [
  {
    name: 'probe',
    type: 'text',
    placeholder: 'CMD',
    help: 'a shell command line that exits with 0 while the service works; only the holder runs it',
  },
  {
    name: 'probe-interval',
    type: 'duration',
    placeholder: 'TIME',
    help: 'the pause between two probes',
    default: '10s',
  },
  {
    name: 'probe-timeout',
    type: 'duration',
    placeholder: 'TIME',
    help: 'a probe that takes longer is killed, and has failed',
    default: '5s',
  },
  {
    name: 'probe-failures',
    type: 'integer',
    placeholder: 'N',
    help: 'this many failures in a row move or restart the service',
    default: '3',
  },
  {
    name: 'probe-start-timeout',
    type: 'duration',
    placeholder: 'TIME',
    help: 'a start has failed if the probe has not passed after this time',
    default: '10m',
  },
];

export const PROBE_HELP =
  'With --probe, the service counts as starting until the probe passes. If it later keeps failing, bramble stops the service and hands it over, or restarts it if there is no standby. If the probe passes on no node, the service stays running, and bramble status reports that.';

export interface ProbeSettings extends Check {
  readonly startTimeoutMs: number;
}

/** Returns null without --probe. */
export function readProbe(context: Context): ProbeSettings | null {
  const probe = readTest(context, 'probe', PROBE_FLAGS);
  return probe && { ...probe, startTimeoutMs: readTestTime(context, 'probe-start-timeout') };
}
