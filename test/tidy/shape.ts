// What every source file looks like from outside: how it opens, and how long it is.

import { type Breach, codeOnly, lineAt, type Source } from './source.ts';

/**
 * No file has more lines of code, whatever the reason. Comments and blank lines do not count: they must not be packed.
 */
const linesMax = 800;

/** A file of core, agent or examples with more lines of code needs a reason in `longFiles`. */
const linesMaxUnexplained = 400;

/** What a screen shows at once. */
const functionLinesMax = 70;

/** Files with more than 400 lines of code, each with the reason why it is one thing. */
const longFiles: Record<string, string> = {
  'core/raft/raft.ts':
    'terms, votes and roles, and what each message does to them, hold together (Raft, figure 2)',
};

/** A file of core, agent or examples that does not open with a comment saying what it is. */
export function openingBreaches({ path, text }: Source): Breach[] {
  const opening = /^(?:#!.*\n)?(?:\/\/|\/\*\*?)(?<words>[^\n]*(?:\n[ /*]*[^\n]*)?)/.exec(text);
  const words = opening?.groups?.words?.match(/[A-Za-z]{2,}/g) ?? [];
  if (words.length >= 3) return [];
  return [`${path}: does not open with a comment that says what it is`];
}

/** A file that is too long, or long without a reason. */
export function lengthBreaches(
  { path, text }: Source,
  reasons: Record<string, string> = longFiles,
): Breach[] {
  const lines = codeOnly(text)
    .split('\n')
    .filter((line) => line.trim() !== '').length;
  if (lines > linesMax) return [`${path}: ${lines} lines of code, more than ${linesMax}: split it`];
  if (lines > linesMaxUnexplained && /^(core|agent|examples)\//.test(path) && reasons[path] === undefined) {
    return [
      `${path}: ${lines} lines of code, more than ${linesMaxUnexplained}: split it, or say in longFiles ` +
        'of test/tidy/shape.ts why it is one thing',
    ];
  }
  return [];
}

/** Functions and methods that do not fit a screen. */
export function functionBreaches({ path, text }: Source): Breach[] {
  const code = codeOnly(text);
  const breaches: Breach[] = [];
  // A named function, or a method: its parameters, perhaps a type, and the brace that opens its body.
  const heads =
    /^(?: {2})?(?:(?:export |async |static |function\*? |get |set |\*)*)#?[\w$]+(?:<[^>\n]*>)?\([^;]*?\)(?:: [^{;=]*)? \{$/gm;
  for (const head of code.matchAll(heads)) {
    if (/^\s*(?:if|for|while|switch|catch|with)\b/.test(head[0])) continue;
    let depth = 1;
    let end = head.index + head[0].length;
    for (; end < code.length && depth > 0; end += 1) {
      if (code[end] === '{') depth += 1;
      if (code[end] === '}') depth -= 1;
    }
    const lines = code.slice(head.index, end).split('\n').length;
    if (lines > functionLinesMax)
      breaches.push(
        `${path}:${lineAt(text, head.index)}: a function of ${lines} lines, more than ${functionLinesMax}: split it`,
      );
  }
  return breaches;
}
