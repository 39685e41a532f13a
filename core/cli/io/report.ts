/** Reports what a command did, in the form that --json and --quiet select. */

import type { Context } from '../parsing/command.ts';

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

/** Prints the revision or offset of a write on stdout. --quiet omits it, unless --json is also set. */
export async function acknowledge(
  { output, settings }: Reporting,
  json: object,
  position: number,
): Promise<void> {
  if (settings.switch('json')) await output.json(json);
  else if (!settings.switch('quiet')) await output.line(String(position));
}
