/**
 * Validates option names, for untyped callers. An ignored option is a wrong result: `{ nx: true }` or a misspelled
 * `ifRevision` would turn a conditional write into an unconditional one. So every unknown option is refused, unless its
 * value is undefined.
 */

import { UsageError } from '../../base/errors.ts';
import { excerpt } from '../../base/excerpt.ts';
import { formatValue } from './arguments.ts';

export type OptionsCheck = (options: object, action: string) => void;

/** 'switch': only `true` turns the option on, so another truthy value is refused instead of being read as false. */
export type OptionKinds<T> = Readonly<Record<keyof T, 'value' | 'switch'>>;

/**
 * Returns the check for the options of one call. `example` shows valid options in error messages. `misplaced` has
 * options of related calls, each with the explanation for its refusal.
 */
export function knownOptions<T>(
  example: string,
  kinds: OptionKinds<T>,
  misplaced: Readonly<Record<string, string>> = {},
): OptionsCheck {
  const known = new Map<string, string>(Object.entries(kinds));
  const reasons = new Map(Object.entries(misplaced));
  return (options, action) => {
    if (typeof options !== 'object' || options === null)
      throw new UsageError(
        `${action}: the options are ${excerpt(String(options))}, not an object such as ${example}`,
      );
    // The call would also read an inherited option, so those count too.
    for (const name in options) {
      const kind = known.get(name);
      const value: unknown = Reflect.get(options, name);
      if (kind === 'switch' && value && value !== true)
        throw new UsageError(`${action}: ${name} is ${formatValue(value)}, not true or false`);
      if (kind !== undefined || value === undefined) continue;
      const reason = reasons.get(name);
      if (reason !== undefined) throw new UsageError(`${action}: "${name}" ${reason}`);
      throw unknownOption(name, `the known ones are ${[...known.keys()].join(', ')}`, action);
    }
  };
}

/**
 * For a call that takes no options. `surplus` is the argument after its last parameter. Only an object literal counts
 * as options, so the method still works as a callback, to which `map` adds an index or a listener's caller an event.
 */
export function checkNoOptions(surplus: unknown, action: string): void {
  if (Object.prototype.toString.call(surplus) !== '[object Object]') return;
  const name = Object.entries(surplus as object).find(([, value]) => value !== undefined)?.[0];
  if (name !== undefined) throw unknownOption(name, 'this call takes none', action);
}

function unknownOption(name: string, advice: string, action: string): UsageError {
  return new UsageError(`${action}: unknown option ${formatValue(name)}; ${advice}`);
}
