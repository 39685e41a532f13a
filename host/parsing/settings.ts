/** The values of a command's flags, each with its source. read-settings.ts builds them. */

import { assert } from '../../core/base/assert.ts';

export type Source = 'flag' | 'environment' | 'file' | 'default';

const PRECEDENCE: Readonly<Record<Source, number>> = { flag: 3, environment: 2, file: 1, default: 0 };

export type Value = string | number | boolean | readonly string[];

/** The default name of a flag's environment variable. `Flag.variable` overrides it. */
export const environmentName = (flag: string): string => `BRAMBLE_${flag.toUpperCase().replaceAll('-', '_')}`;

export class Settings {
  readonly #values: ReadonlyMap<string, { readonly value: Value; readonly source: Source }>;
  readonly #file: ReadonlyMap<string, Value>;

  constructor(
    values: ReadonlyMap<string, { readonly value: Value; readonly source: Source }>,
    file: ReadonlyMap<string, Value> = new Map(),
  ) {
    this.#values = values;
    this.#file = file;
  }

  /** The value in the configuration file, even if another source overrides it. */
  inFile(flag: string): Value | undefined {
    return this.#file.get(flag);
  }

  /** Whether the source of `name` takes precedence over the source of `other`. */
  outranks(name: string, other: string): boolean {
    const rank = (flag: string): number => PRECEDENCE[this.source(flag) ?? 'default'];
    return rank(name) > rank(other);
  }

  source(flag: string): Source | null {
    return this.#values.get(flag)?.source ?? null;
  }

  /** Returns a suffix for an error message that says which of `flags` come from the environment or a file. */
  origins(...flags: readonly string[]): string {
    const describe = (flag: string): string => {
      const source = this.source(flag);
      if (source === 'file') return `; --${flag} comes from the configuration file`;
      return source === 'environment'
        ? `; --${flag} comes from ${environmentName(flag)} in the environment`
        : '';
    };
    return flags.map(describe).join('');
  }

  switch(flag: string): boolean {
    return this.#values.get(flag)?.value === true;
  }

  text(flag: string): string | null {
    const value = this.#values.get(flag)?.value ?? null;
    assert(value === null || typeof value === 'string', () => `--${flag} is not a string`);
    return value;
  }

  /** Returns an integer as it is, and a duration in milliseconds. */
  number(flag: string): number | null {
    const value = this.#values.get(flag)?.value ?? null;
    assert(value === null || typeof value === 'number', () => `--${flag} is not a number`);
    return value;
  }

  list(flag: string): readonly string[] | null {
    const value = this.#values.get(flag)?.value ?? null;
    assert(value === null || Array.isArray(value), () => `--${flag} is not a list`);
    return value as readonly string[] | null;
  }
}
