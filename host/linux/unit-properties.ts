/** Builds the arguments of `systemctl show`, and parses its output. The caller chooses how long it waits for systemd. */

/** A property that the unit lacks is empty, and one that is printed several times has a line for each. */
export type UnitProperties<Name extends string> = Readonly<Record<Name, string>>;

/** `units` may be patterns. */
export const showArguments = (names: readonly string[], units: readonly string[]): string[] => [
  'show',
  `--property=${names.join()}`,
  '--',
  ...units,
];

/** Returns the properties of each unit in the output. */
export function parseUnitProperties<Name extends string>(
  text: string,
  names: readonly Name[],
): UnitProperties<Name>[] {
  return text.split('\n\n').map((block) => {
    const lines = block.split('\n');
    const read = (name: string): string =>
      lines.flatMap((line) => (line.startsWith(`${name}=`) ? line.slice(name.length + 1) : [])).join('\n');
    return Object.fromEntries(names.map((name) => [name, read(name)])) as UnitProperties<Name>;
  });
}
