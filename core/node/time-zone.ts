/** Finds the IANA name of this machine's time zone. */

import { realpathSync } from 'node:fs';
import process from 'node:process';
import { isKnownZone } from '../base/time-zones.ts';

const UTC_NAMES = /^(?:Etc\/)?(?:UTC|GMT)?0?$/;

/**
 * Null if TZ has a rule instead of a name. The system's name comes first, because Intl returns former names such as
 * Asia/Calcutta, which a Python client that reads a job's record may not know.
 */
export function machineTimeZone(variable = process.env.TZ): string | null {
  const setting = variable?.replace(/^:/, '') ?? '/etc/localtime';
  const name = setting.startsWith('/') ? nameOfZoneFile(setting) : setting;
  if (name !== null && UTC_NAMES.test(name)) return 'UTC';
  if (name !== null && isKnownZone(name)) return name;
  if (setting !== '/etc/localtime') return null;
  // Windows has no such file, and elsewhere it may be a copy.
  const { timeZone } = new Intl.DateTimeFormat().resolvedOptions();
  return timeZone !== undefined && isKnownZone(timeZone) ? timeZone : null;
}

function nameOfZoneFile(path: string): string | null {
  try {
    return /\/zoneinfo[^/]*\/(?:posix\/)?(.+)/.exec(realpathSync(path))?.[1] ?? null;
  } catch {
    return null;
  }
}
