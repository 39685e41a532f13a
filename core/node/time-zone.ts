/** Finds this machine's time zone, as the C library and cron see it. */

import { readFileSync, realpathSync, statSync } from 'node:fs';
import process from 'node:process';
import { isKnownZone, zoneOfRule } from '../base/time-zones.ts';
import { isZoneRule } from '../base/zone-rules.ts';

const SYSTEM_ZONE = '/etc/localtime';
const UTC_NAMES = /^(?:Etc\/)?(?:UTC|GMT)?0?$/;

/**
 * The zone's IANA name if it has one, and otherwise its rule. The system's name comes first, because Intl returns former
 * names such as Asia/Calcutta, which a Python client that reads a job's record may not know.
 */
export function machineTimeZone(variable = process.env.TZ): string {
  const setting = variable?.replace(/^:/, '') ?? SYSTEM_ZONE;
  if (!setting.startsWith('/')) return fromName(setting) ?? fromRule(setting);
  const name = nameOfZoneFile(setting) ?? (setting === SYSTEM_ZONE ? nameFromIntl() : undefined);
  const zone = name === undefined ? null : fromName(name);
  // In a container, the host's file may be mounted over that of UTC.
  return zone !== null && zone !== 'UTC' ? zone : fromRule(ruleOfZoneFile(setting));
}

function fromName(setting: string): string | null {
  const name = setting.replace(/^(?:posix|right)\//, '');
  if (UTC_NAMES.test(name)) return 'UTC';
  return isKnownZone(name) ? name : null;
}

/** The C library uses UTC for a setting that it does not understand. */
const fromRule = (rule: string): string =>
  isZoneRule(rule) && !UTC_NAMES.test(rule) ? zoneOfRule(rule) : 'UTC';

/** Windows has no zone file, and elsewhere it may be a copy. */
const nameFromIntl = (): string | undefined => new Intl.DateTimeFormat().resolvedOptions().timeZone;

function nameOfZoneFile(path: string): string | undefined {
  try {
    return /\/zoneinfo[^/]*\/(.+)/.exec(realpathSync(path))?.[1];
  } catch {
    return undefined;
  }
}

/** The last line of the file is the zone's current rule (RFC 8536, section 3.3). */
function ruleOfZoneFile(path: string): string {
  try {
    return statSync(path).isFile() ? (readFileSync(path, 'latin1').split('\n').at(-2) ?? '') : '';
  } catch {
    return '';
  }
}
