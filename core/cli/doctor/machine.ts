/** Examines what a server needs besides its disk: a clock that is set, buffers for datagrams, and enough power. */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { SOCKET_BUFFER_BYTES } from '../../base/limits.ts';
import { type Finding, ok, warning } from './finding.ts';
import { readThrottled } from './firmware.ts';

const BUFFER_LIMIT = '/proc/sys/net/core/rmem_max';
/** The firmware's bits for too low a voltage: bit 0 for now, bit 16 for any time since the start. */
const UNDER_VOLTAGE = 0x1_0001;

export async function examineMachine(): Promise<readonly Finding[]> {
  const synchronized = await new Promise<string | null>((resolve) => {
    const args = ['show', '--property=NTPSynchronized', '--value'];
    execFile('timedatectl', args, { timeout: 5_000 }, (error, stdout) =>
      resolve(error === null ? stdout.trim() : null),
    );
  });
  return [
    judgeClock(synchronized),
    ...judgeBuffers(await readFile(BUFFER_LIMIT, 'utf8').catch(() => null)),
    ...judgePower(await readThrottled()),
  ];
}

export function judgeClock(synchronized: string | null): Finding {
  if (synchronized === 'yes') return ok('clock', 'set by a time server');
  if (synchronized === null) return ok('clock', 'whether a time server sets it cannot be told');
  return warning(
    'clock',
    'no time server sets it: logs and metrics will tell wrong times (locks and logs do not depend on it)',
    'install chrony, or run timedatectl set-ntp true',
  );
}

/** `text` is net.core.rmem_max in bytes, as the kernel gives it; null if the system has no such limit. */
export function judgeBuffers(text: string | null): readonly Finding[] {
  if (text === null) return [];
  const bytes = Number(text);
  if (bytes >= SOCKET_BUFFER_BYTES) return [ok('datagrams', `a socket may keep ${bytes} bytes`)];
  return [
    warning(
      'datagrams',
      `a socket may keep ${bytes} bytes, so that some are lost in a burst`,
      `sysctl -w net.core.rmem_max=${SOCKET_BUFFER_BYTES}, and the same in /etc/sysctl.d`,
    ),
  ];
}

/** `throttled` has the firmware's bits (firmware.ts); null if this machine is no Raspberry Pi. */
export function judgePower(throttled: number | null): readonly Finding[] {
  if (throttled === null) return [];
  if ((throttled & UNDER_VOLTAGE) === 0) return [ok('power', 'has been enough since the start')];
  return [
    warning('power', 'was too low since the start', 'use the board’s own power supply and a short cable'),
  ];
}
