/** Prints what happens: a line each with the seconds since the start, or with --json an object each. */

import type { Context } from '../../core/cli/index.ts';

export class EventPrinter {
  readonly #context: Context;
  readonly #json: boolean;
  readonly #startedAt = performance.now();
  /** Messages from before lab.json's object, which must come first; null once that object is printed. */
  #early: (() => void)[] | null;

  /** `later`: print nothing before `begin`. */
  constructor(context: Context, options: { readonly later: boolean } = { later: false }) {
    this.#context = context;
    this.#json = context.settings.switch('json');
    this.#early = options.later ? [] : null;
  }

  readonly say = (event: string, text: string, fields: Readonly<Record<string, unknown>> = {}): void => {
    const { output } = this.#context;
    const seconds = ((performance.now() - this.#startedAt) / 1_000).toFixed(1);
    const line = `${output.colour('dim', `${seconds.padStart(6)} s`)}  ${text}`;
    const say = (): void => {
      if (this.#json) void output.json({ event, seconds: Number(seconds), text, ...fields });
      else void output.line(line);
    };
    if (this.#early === null) say();
    else this.#early.push(say);
  };

  /** Prints the object with --json, or the lines for a person. The messages that had to wait follow. */
  async begin(object: unknown, lines: readonly string[]): Promise<void> {
    const { output } = this.#context;
    if (this.#json) await output.json(object);
    else for (const line of lines) await output.line(line);
    for (const say of this.#early ?? []) say();
    this.#early = null;
  }
}
