/**
 * Validates option names, for untyped callers. A misspelled `ifRevision` would otherwise turn a conditional write into
 * an unconditional one.
 *
 * Callers may pass objects with extra fields, so an unknown name is rejected only if it was clearly meant as a known
 * one. It is tolerated if its value is undefined, or if the known option is also set.
 */

import { UsageError } from '../../base/errors.ts';
import { checkOptions, formatValue } from './arguments.ts';

export type OptionsCheck = (options: object, action: string) => void;

/** 'switch': only `true` turns the option on, so another truthy value is refused instead of being read as false. */
export type OptionKinds<T> = Readonly<Record<keyof T, 'value' | 'switch'>>;

/** Other names for each option, used by other libraries or other bramble calls, in normalized form. */
const SYNONYMS: Readonly<Record<string, readonly string[]>> = {
  ifRevision: [
    'revision',
    'rev',
    'ifrev',
    'ifmatch',
    'ifversion',
    'expectedrevision',
    'prevrevision',
    'modrevision',
  ],
  since: ['revision', 'rev', 'startrevision', 'fromrevision', 'sincerevision', 'from'],
  from: ['offset', 'fromoffset', 'cursor', 'since'],
  ttlMs: ['expire', 'expires', 'expiresin', 'expiry', 'timetolive', 'leasems'],
  waitMs: ['timeout', 'timeoutms'],
  ageMs: ['maxage', 'maxagems', 'keepfor'],
  bytes: ['size', 'maxbytes', 'maxsize', 'sizebytes', 'keepsize'],
  by: ['value', 'amount', 'delta'],
  token: ['fence', 'fencingtoken'],
  bound: ['ephemeral'],
  keep: ['retention'],
  sequence: ['seq', 'sequencenumber'],
  signal: ['abortsignal'],
  idempotencyKey: ['idempotency', 'idempotentkey'],
};

/** The unit suffixes with which callers may misname a `…Ms` option, as in `ttlSeconds` or a bare `ttl`. */
const UNIT_SUFFIX_PATTERN = /^(?:s|secs?|seconds|millis|milliseconds|minutes)?$/;
/** Ordinary words that are one letter short of an option's name, and must not be reported as typos. */
const NON_TYPOS = ['shard', 'sale', 'tale', 'bond', 'sine', 'lots', 'older'];
/** In a name of this length any single edit is a typo. In a shorter one it may give another word: `clock`, `state`. */
const LONG_NAME_LENGTH = 8;

const normalize = (name: string): string => name.toLowerCase().replace(/[-_ ]/g, '');

/** Whether `given` differs from `known` by one typing error. Both are normalized. */
function isTypo(given: string, known: string): boolean {
  let at = 0;
  while (at < given.length && given[at] === known[at]) at++;
  const restEquals = (skipGiven: number, skipKnown: number): boolean =>
    given.slice(at + skipGiven) === known.slice(at + skipKnown);
  const isSwapped = given[at] === known[at + 1] && given[at + 1] === known[at] && restEquals(2, 2);
  if (known.length >= LONG_NAME_LENGTH)
    return isSwapped || restEquals(0, 1) || restEquals(1, 0) || restEquals(1, 1);
  if (known.length < 4 || NON_TYPOS.includes(given)) return false;
  const isDoubled = given[at] === given[at - 1] && restEquals(1, 0);
  return isSwapped || isDoubled || (known.length > 4 && restEquals(0, 1));
}

function isMeantAs(name: string, known: string): boolean {
  const given = normalize(name);
  const stem = known.endsWith('Ms') ? normalize(known.slice(0, -2)) : null;
  if (stem !== null && given.startsWith(stem) && UNIT_SUFFIX_PATTERN.test(given.slice(stem.length)))
    return true;
  return (
    given === normalize(known) || SYNONYMS[known]?.includes(given) === true || isTypo(given, normalize(known))
  );
}

/**
 * Returns the check for the options of one call. `example` shows valid options in error messages. `misplaced` has
 * options of related calls that must not be ignored in this one, each with the reason.
 */
export function knownOptions<T>(
  example: string,
  kinds: OptionKinds<T>,
  misplaced: Readonly<Record<string, string>> = {},
): OptionsCheck {
  const known = new Map<string, string>(Object.entries(kinds));
  const reasons = new Map(Object.entries(misplaced).map(([name, reason]) => [normalize(name), reason]));
  return (options, action) => {
    checkOptions(options, example, action);
    const given = options as Readonly<Record<string, unknown>>;
    for (const name of Object.keys(given)) {
      const kind = known.get(name);
      const value = given[name];
      if (kind === 'switch' && value && value !== true)
        throw new UsageError(`${action}: ${name} is ${formatValue(value)}, not true or false`);
      if (kind !== undefined || value === undefined) continue;
      const reason = reasons.get(normalize(name));
      if (reason !== undefined) throw new UsageError(`${action}: "${name}" ${reason}`);
      const suggestion = [...known.keys()].find((each) => given[each] === undefined && isMeantAs(name, each));
      if (suggestion !== undefined)
        throw new UsageError(`${action}: unknown option "${name}"; did you mean "${suggestion}"?`);
    }
  };
}
