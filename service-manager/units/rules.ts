/** Turns a command or an inventory's entry into what the node should have. No IO. */

import { isDeepStrictEqual } from 'node:util';
import { replaceAssignments } from '../../host/installation/environment-file.ts';
import {
  type Description,
  formatVariables,
  parseDescription,
  SETTINGS,
  valuesOf,
  variableOf,
  variablesOf,
  withValues,
} from './description.ts';
import { editDeclared, formatDeclared, fromEntry, type InventoryEntry, isDeclaredFile } from './entry.ts';
import {
  isVariable,
  JOBS,
  SETTING_NAMES,
  type Setting,
  type SettingName,
  selectValues,
  TRAITS,
  type Values,
} from './settings.ts';
import { withFittingGrace } from './times.ts';

/** The texts of the two files that bramble writes, which are empty if they are missing, and what they describe. */
export interface Installed {
  readonly present: Description;
  readonly file: string;
  readonly dropIn: string;
}

export interface Target {
  readonly wanted: Description;
  /** The text of the .env file. */
  readonly file: string;
  readonly keepsDropIn: boolean;
}

/** Sets the variables of `given`, removes those of `dropped`, and keeps all other lines. */
function editFile(
  { template }: Description,
  file: string,
  given: Values,
  dropped: readonly Setting[],
): string {
  const variables = variablesOf(template, selectValues(given, isVariable));
  const names = [...dropped.map((name) => variableOf(template, name)), ...Object.keys(variables)];
  return replaceAssignments(file, names, formatVariables(variables)).text;
}

/** An entry replaces the whole file, but keeps some settings that the owner has made by hand. */
export function afterEntry({ present, file }: Installed, entry: InventoryEntry): Target {
  const declared = fromEntry(entry, present, file);
  const wanted =
    present.template === 'vip' ? declared : { ...declared, settings: withFittingGrace(declared.settings) };
  const isInDropIn = (name: SettingName): boolean =>
    TRAITS[name].isArgument ??
    TRAITS[name].shapesDropIn ??
    (name === 'grace' && (wanted.unit ?? wanted.container) !== null);
  const [before, after] = [present, wanted].map((each) => selectValues(valuesOf(each), isInDropIn));
  return { wanted, file: formatDeclared(wanted, entry), keepsDropIn: isDeepStrictEqual(before, after) };
}

/** `enable` and `set` keep whatever they omit, except that a command, a unit and a container replace each other. */
export function afterSet({ present, file }: Installed, given: Values, unset: readonly SettingName[]): Target {
  const { template, settings } = present;
  const before = valuesOf(present);
  const removed = [...unset, ...(JOBS.some((job) => job in given) ? JOBS : [])];
  const values = { ...selectValues(before, (name) => !removed.includes(name)), ...given };
  const after = template === 'vip' ? values : withFittingGrace(values);
  const saved = parseDescription(present, file).settings;
  // The other lines keep the owner's spelling and order.
  const changed = SETTINGS[template].filter(
    (name) => after[name] !== saved[name] && (after[name] ?? settings[name]) !== undefined,
  );
  const edit = (text: string): string =>
    changed.length === 0
      ? text
      : editFile(
          present,
          text,
          selectValues(after, (name) => changed.some((each) => each === name)),
          changed,
        );
  const added = SETTING_NAMES.filter((name) => name in after && !(name in before));
  return {
    wanted: withValues(present, after),
    file: isDeclaredFile(template, file) ? editDeclared(file, added, edit) : edit(file),
    keepsDropIn: false,
  };
}

/** What the files will describe. That may differ from `wanted`, as when an entry has a setting in its `environment`. */
export function describeResult({ dropIn }: Installed, { wanted, file, keepsDropIn }: Target): Description {
  if (keepsDropIn) return parseDescription(wanted, file, [dropIn]);
  const { settings, environment } = parseDescription(wanted, file);
  const runsCommand = (wanted.unit ?? wanted.container) === null;
  return {
    ...wanted,
    environment,
    settings: selectValues(settings, (name) => runsCommand || name !== 'command'),
  };
}
