/** Prints events, one per line with the elapsed seconds, or as JSON objects with --json. */

import type { Context } from '../../host/parsing/command.ts';

export class EventPrinter {
  readonly #context: Context;
  readonly #json: boolean;
  readonly #startedAt = performance.now();
  /** Events buffered until the lab's description, which must come first, is printed. Null afterwards. */
  #bufferedEvents: (() => void)[] | null;

  /** If `later` is true, events are held back until `begin` is called. */
  constructor(context: Context, options: { readonly later: boolean } = { later: false }) {
    this.#context = context;
    this.#json = context.settings.switch('json');
    this.#bufferedEvents = options.later ? [] : null;
  }

  readonly emit = (event: string, text: string, fields: Readonly<Record<string, unknown>> = {}): void => {
    const { output } = this.#context;
    const seconds = ((performance.now() - this.#startedAt) / 1_000).toFixed(1);
    const line = `${output.colour('dim', `${seconds.padStart(6)} s`)}  ${text}`;
    const emit = (): void => {
      if (this.#json) void output.json({ event, seconds: Number(seconds), text, ...fields });
      else void output.line(line);
    };
    if (this.#bufferedEvents === null) emit();
    else this.#bufferedEvents.push(emit);
  };

  /** Prints `object` with --json and `lines` otherwise, followed by the buffered events. */
  async begin(object: unknown, lines: readonly string[]): Promise<void> {
    const { output } = this.#context;
    if (this.#json) await output.json(object);
    else for (const line of lines) await output.line(line);
    for (const emit of this.#bufferedEvents ?? []) emit();
    this.#bufferedEvents = null;
  }
}
