/** Reads the command line that drop-ins give an instance of one of bramble's unit templates. No IO. */

import { splitCommandLine } from './environment-file.ts';

/** The words of the last ExecStart line, as systemd expands them. Empty if the template's own line applies. */
export function readArguments(
  name: string,
  dropIns: readonly string[],
  variables: Readonly<Record<string, string>>,
): string[] {
  const text = dropIns
    .join('\n')
    .replace(/^\s*[#;].*\n?/gm, '')
    .replace(/\\\r?\n/g, ' ');
  const line = [...text.matchAll(/^[ \t]*ExecStart[ \t]*=(.*)/gm)].at(-1)?.[1] ?? '';
  const escapes: Readonly<Record<string, string>> = { '%%': '%', $$: '$', '%i': name, '%S': '/var/lib' };
  return splitCommandLine(line).flatMap((word) =>
    /^\$\w+$/.test(word)
      ? splitCommandLine(variables[word.slice(1)] ?? '')
      : word.replace(
          /%[%iS]|\$\$|\$\{(\w+)\}/g,
          (all, variable) => escapes[all] ?? variables[variable] ?? '',
        ),
  );
}

/** The words before `--`, with each `--flag=value` as two. */
export function flagsOf(words: readonly string[]): string[] {
  const own = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
  return own.flatMap((word) => /^(--[a-z-]+)=(.*)/s.exec(word)?.slice(1) ?? word);
}
