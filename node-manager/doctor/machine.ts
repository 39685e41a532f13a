/** Checks the host: clock synchronization, UDP socket buffers and power supply. */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { SOCKET_BUFFER_BYTES } from '../../core/base/limits.ts';
import { programPath } from '../../core/node/programs.ts';
import { readThrottled } from '../../host/installation/firmware.ts';
import { type Finding, ok, warning } from './finding.ts';

const BUFFER_LIMIT_PATH = '/proc/sys/net/core/rmem_max';
/** The firmware's undervoltage bits: bit 0 for now, bit 16 for any time since boot. */
const UNDERVOLTAGE_BITS = 0x1_0001;

export async function checkMachine(): Promise<readonly Finding[]> {
  const synchronized = await new Promise<string | null>((resolve) => {
    const args = ['show', '--property=NTPSynchronized', '--value'];
    execFile(programPath('timedatectl'), args, { timeout: 5_000 }, (error, stdout) =>
      resolve(error === null ? stdout.trim() : null),
    );
  });
  return [
    assessClock(synchronized),
    ...assessBuffers(await readFile(BUFFER_LIMIT_PATH, 'utf8').catch(() => null)),
    ...assessPower(await readThrottled()),
  ];
}

export function assessClock(synchronized: string | null): Finding {
  if (synchronized === 'yes') return ok('clock', 'synchronized with a time server');
  if (synchronized === null) return ok('clock', 'synchronization status unknown');
  return warning(
    'clock',
    'not synchronized: timestamps in server logs and metrics will be wrong (locks and stored data are unaffected)',
    'run timedatectl set-ntp true; if the machine has no time service, first install systemd-timesyncd',
  );
}

/** `text` is the value of net.core.rmem_max, in bytes; null if the system has no such limit. */
export function assessBuffers(text: string | null): readonly Finding[] {
  if (text === null) return [];
  const bytes = Number(text);
  if (bytes >= SOCKET_BUFFER_BYTES) return [ok('datagrams', `the socket buffer limit is ${bytes} bytes`)];
  return [
    warning(
      'datagrams',
      `the socket buffer limit is ${bytes} bytes, so bursts can cause packet loss`,
      `sysctl -w net.core.rmem_max=${SOCKET_BUFFER_BYTES}, and persist it in /etc/sysctl.d`,
    ),
  ];
}

/** `throttled` has the firmware's bits (firmware.ts); null if this machine is not a Raspberry Pi. */
export function assessPower(throttled: number | null): readonly Finding[] {
  if (throttled === null) return [];
  if ((throttled & UNDERVOLTAGE_BITS) === 0)
    return [ok('power', 'supply has had no undervoltage since boot')];
  return [
    warning(
      'power',
      'supply has had undervoltage since boot',
      'use the board’s own power supply and a short cable',
    ),
  ];
}
