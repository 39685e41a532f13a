/** Formats operations as sentences and table labels, and formats durations. */

import { unreachable } from '../core/base/assert.ts';
import type { Operation, Value } from './history.ts';

/** Describes an operation as its client observed it: `client 3 read "a" from register x`. */
export function describeOperation(operation: Operation): string {
  return `client ${operation.client} ${describeAction(operation)}`;
}

/** The sentence's predicate: what the client did, and with which result. */
function describeAction({ action, key, outcome, code }: Operation): string {
  const refused = outcome === 'refused';
  const phraseForOutcome = (verb: string, pastTense: string): string =>
    outcome === 'unknown' ? `tried to ${verb} (outcome unknown)` : pastTense;
  switch (action.type) {
    case 'get':
      return refused || action.value === null
        ? `found register ${key} empty`
        : `read ${quote(action.value)} from register ${key}`;
    case 'put':
      return phraseForOutcome(
        `put ${quote(action.value)} into register ${key}`,
        `put ${quote(action.value)} into register ${key}`,
      );
    case 'delete':
      return refused
        ? `tried to delete register ${key}, which was already empty`
        : phraseForOutcome(`delete register ${key}`, `deleted register ${key}`);
    case 'cas': {
      const change = `${formatValue(action.expect)} to ${quote(action.value)}`;
      if (refused)
        return `failed a compare-and-swap because register ${key} ${describeMismatch(action.expect)}`;
      return phraseForOutcome(
        `change register ${key} from ${change}`,
        `changed register ${key} from ${change}`,
      );
    }
    case 'acquire': {
      const mode = action.shared ? 'shared ' : '';
      if (action.token === null) return `tried to acquire ${mode}lock ${key} (outcome unknown)`;
      return action.depth > 1
        ? `re-entered ${mode}lock ${key} with token ${action.token}`
        : `was granted ${mode}lock ${key} with token ${action.token}`;
    }
    case 'release':
      if (refused) return `failed to release lock ${key} because token ${action.token} was not current`;
      return phraseForOutcome(
        `release token ${action.token} of lock ${key}`,
        `released token ${action.token} of lock ${key}`,
      );
    case 'append': {
      const tokenSuffix = action.lock === null ? '' : ` under token ${action.token}`;
      const target = `${quote(action.data)} to log ${key}${tokenSuffix}`;
      if (refused && code === 1) return `failed to append to log ${key} because the log did not exist`;
      if (refused) return `failed to append ${target} (rejected with code ${code})`;
      return phraseForOutcome(`append ${target}`, `appended ${target} at offset ${action.offset}`);
    }
    case 'read': {
      const { records } = action;
      if (refused) return `failed to read log ${key} because the log did not exist`;
      if (records.length === 0) return `read log ${key} from offset ${action.from} and found no record`;
      if (records.length === 1) {
        return `read log ${key} and found ${quote(records[0]?.data ?? '')} at offset ${records[0]?.offset}`;
      }
      return `read log ${key} and found the records at offsets ${records[0]?.offset} to ${records.at(-1)?.offset}`;
    }
    default:
      return unreachable(action);
  }
}

/** Formats an operation as a table label: `get → "a"`. */
export function operationLabel({ action, outcome, code }: Operation): string {
  const result = (text: string): string =>
    outcome === 'done' ? text : outcome === 'unknown' ? ' → ?' : ` → refused, code ${code}`;
  switch (action.type) {
    case 'get':
      return `get${result(` → ${action.value === null ? 'nothing' : quote(action.value)}`)}`;
    case 'put':
      return `put ${quote(action.value)}${result('')}`;
    case 'delete':
      return `delete${result('')}`;
    case 'cas':
      return `cas ${formatValue(action.expect)} to ${quote(action.value)}${result('')}`;
    case 'acquire': {
      const call = `acquire${action.shared ? ' shared' : ''}${action.depth > 1 ? `, depth ${action.depth}` : ''}`;
      return `${call}${result(` → token ${action.token}`)}`;
    }
    case 'release':
      return `release token ${action.token}${result('')}`;
    case 'append': {
      const tokenSuffix = action.lock === null ? '' : `, token ${action.token}`;
      return `append ${quote(action.data)}${tokenSuffix}${result(` → offset ${action.offset}`)}`;
    }
    case 'read': {
      const { records } = action;
      const summary =
        records.length === 0
          ? 'nothing'
          : records.length <= 3
            ? records.map(({ offset, data }) => `${offset}: ${quote(data, 16)}`).join(', ')
            : `records ${records[0]?.offset} to ${records.at(-1)?.offset}`;
      return `read from ${action.from}${result(` → ${summary}`)}`;
    }
    default:
      return unreachable(action);
  }
}

export function quote(text: string, charactersMax = 40): string {
  return JSON.stringify(truncate(text, charactersMax));
}

export function truncate(text: string, charactersMax: number): string {
  return text.length > charactersMax ? `${text.slice(0, charactersMax - 1)}…` : text;
}

function formatValue(value: Value): string {
  return value === null ? 'nothing' : quote(value);
}

function describeMismatch(value: Value): string {
  return value === null ? 'was not empty' : `did not hold ${quote(value)}`;
}

/** Formats a duration with three significant digits: `3.2 ms`, `870 ns`, `1.5 s`. */
export function formatSpan(durationNs: number): string {
  const units = [
    ['s', 1e9],
    ['ms', 1e6],
    ['µs', 1e3],
  ] as const;
  for (const [unit, unitNs] of units) {
    if (durationNs < unitNs) continue;
    const amount = durationNs / unitNs;
    return `${amount >= 100 ? Math.round(amount) : Number(amount.toPrecision(3))} ${unit}`;
  }
  return `${durationNs} ns`;
}

export function capitalize(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
