/** Reports what a command did, in the form that --json and --quiet select. */

import type { Context } from '../parsing/command.ts';
import { columns } from './record-text.ts';

type Reporting = Pick<Context, 'output' | 'settings'>;

/** Prints a line on stderr that is neither a warning nor an error, unless --quiet is set. */
export function notice({ output, settings }: Reporting, text: string): void {
  if (!settings.switch('quiet')) output.message(text);
}

/** Confirms an action: as `json` on stdout with --json, and otherwise as a notice. */
export async function confirm(context: Reporting, json: object, text: string): Promise<void> {
  if (context.settings.switch('json')) await context.output.json(json);
  else notice(context, text);
}

/** Prints data on stdout: `json` with --json, and otherwise `text`. */
export function print({ output, settings }: Reporting, json: object, text: string): Promise<void> {
  return settings.switch('json') ? output.json(json) : output.line(text);
}

/** Prints the revision or offset of a write on stdout. --quiet omits it, unless --json is also set. */
export async function printPosition(
  { output, settings }: Reporting,
  json: object,
  position: number,
): Promise<void> {
  if (settings.switch('json')) await output.json(json);
  else if (!settings.switch('quiet')) await output.line(String(position));
}

export interface ListFormat<Item> {
  readonly header: readonly string[] | null;
  row(item: Item): readonly string[];
  json(item: Item): object;
  /** The notice for an empty list. Without it, the header is printed alone. */
  readonly empty?: string;
}

/** Prints a table, or with --json one object per item. */
export async function printList<Item>(
  context: Reporting,
  items: readonly Item[],
  { header, row, json, empty }: ListFormat<Item>,
): Promise<void> {
  const { output, settings } = context;
  if (settings.switch('json')) for (const item of items) await output.json(json(item));
  else if (items.length === 0 && empty !== undefined) notice(context, empty);
  else for (const line of columns([...(header ? [header] : []), ...items.map(row)])) await output.line(line);
}
