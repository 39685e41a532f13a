// Turns the code blocks of a page into steps. CONTRIBUTING.md describes the conventions.
//
// Invariant: every block becomes a step, is the output of one, or has a reason in a comment. Anything else is an error.

export interface CommandStep {
  readonly type: 'command';
  readonly line: number;
  readonly command: string;
  readonly output: readonly string[];
  readonly exitCode: number;
  readonly isBackground: boolean;
  /** The command is repeated until its result matches. */
  readonly isPolled: boolean;
}

export interface FileStep {
  readonly type: 'file';
  readonly line: number;
  readonly name: string;
  readonly text: string;
}

export type Step = CommandStep | FileStep | { readonly type: 'skip'; readonly line: number };

interface Block {
  readonly line: number;
  readonly language: string;
  readonly text: string;
  /** The paragraph after the block. */
  readonly caption: string;
}

const PROGRAMS: Readonly<Record<string, readonly [interpreter: string, extension: string]>> = {
  js: ['node', 'mjs'],
  ts: ['node', 'mts'],
  python: ['python3', 'py'],
  sh: ['bash -e', 'sh'],
};

const FENCE =
  /^(?<indent> *)(?<fence>`{3,}|~{3,})(?<language>\w*).*\n(?<text>[\s\S]*?)^ *\k<fence>$(?=\s*(?<caption>(?:[^\n`~].*\n)*))/gm;
const REASON = /^<!-- Not run in CI: \S+ \S.* -->$/m;
const FILE_NAME = /^(?:#!.*\n)?(?:#|\/\/) ([\w.-]+\.\w+)\n/;

function blocksOf(page: string): Block[] {
  return [...page.matchAll(FENCE)].map(({ index, groups }) => {
    const { indent, language, text, caption } = groups as Record<'indent' | keyof Block, string>;
    const line = page.slice(0, index).split('\n').length;
    return { line, language, text: text.replace(new RegExp(`^${indent}`, 'gm'), ''), caption };
  });
}

function linesOf(text: string): string[] {
  return text === '' ? [] : text.replace(/\n$/, '').split('\n');
}

function commandStep(line: number, command: string, output: readonly string[]): CommandStep {
  return {
    type: 'command',
    line,
    command,
    output,
    exitCode: Number(/# .*exit code (\d+)/.exec(command)?.[1] ?? 0),
    isBackground: /[^&]&(?:\s+#.*)?$/.test(command),
    isPolled: /# .*after a moment/.test(command),
  };
}

function transcriptSteps({ line, text }: Block): CommandStep[] {
  if (!text.startsWith('$ ')) throw new Error(`line ${line}: a console block must start with "$ "`);
  return [...text.matchAll(/^\$ ((?:.*\\\n)*.*\n(?:> .*\n)*)((?:(?!\$ ).*\n)*)/gm)].map((match) => {
    const command = match[1]!.replace(/^> /gm, '').trimEnd();
    return commandStep(line + text.slice(0, match.index).split('\n').length, command, linesOf(match[2]!));
  });
}

export function stepsOf(page: string): Step[] {
  const blocks = blocksOf(page);
  const steps: Step[] = [];
  for (let block = blocks.shift(); block !== undefined; block = blocks.shift()) {
    const { line, language, text, caption } = block;
    const name = FILE_NAME.exec(text)?.[1];
    const program = PROGRAMS[language];
    if (REASON.test(caption)) {
      steps.push({ type: 'skip', line });
    } else if (language === 'console') {
      steps.push(...transcriptSteps(block));
    } else if (name !== undefined) {
      const stem = new RegExp(`${name.replaceAll('.', '\\.')}|(?:import|from) ${name.split('.')[0]}\\b`);
      if (!blocks.some((later) => stem.test(later.text) && !REASON.test(later.caption)))
        throw new Error(`line ${line}: no later block runs ${name}`);
      steps.push({ type: 'file', line, name, text });
    } else if (program !== undefined) {
      const file = `example-${line}.${program[1]}`;
      const output = blocks[0]?.language === 'text' ? blocks.shift()!.text : '';
      steps.push({ type: 'file', line, name: file, text });
      steps.push(commandStep(line, `${program[0]} ${file}`, linesOf(output)));
    } else {
      throw new Error(`line ${line}: cannot run a "${language}" block; add "<!-- Not run in CI: REASON -->"`);
    }
  }
  return steps;
}

/** In an expected line, `…` matches any text. Runs of spaces are equal, since tables adapt their column widths. */
function lineMatches(expected: string, actual: string): boolean {
  const squeeze = (line: string): string => line.trim().replace(/\s+/g, ' ');
  const parts = squeeze(expected).split('…');
  const pattern = parts.map((part) => part.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('.*');
  return new RegExp(`^${pattern}$`).test(squeeze(actual));
}

/**
 * Whether `expected` consists of the foreground lines in their order, and of the background lines in any order. A line
 * with only `…` matches any number of lines.
 */
export function outputMatches(
  expected: readonly string[],
  foreground: readonly string[],
  background: readonly string[],
): boolean {
  const hasGap = expected.includes('…');
  const match = (wanted: readonly string[], front: readonly string[], back: readonly string[]): boolean => {
    const [line, ...rest] = wanted;
    if (line === undefined) return front.length === 0 && (hasGap || back.length === 0);
    if (line === '…')
      return match(rest, front, back) || (front.length > 0 && match(wanted, front.slice(1), back));
    if (front.length > 0 && lineMatches(line, front[0]!) && match(rest, front.slice(1), back)) return true;
    return back.some((other, at) => lineMatches(line, other) && match(rest, front, back.toSpliced(at, 1)));
  };
  return match(expected, foreground, background);
}
