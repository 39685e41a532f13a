import test from 'ava';
import { outputMatches, stepsOf } from './page.ts';

const block = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\`\n\n`;

test('stepsOf: a transcript becomes commands with their output, exit code and continuation lines', (t) => {
  const steps = stepsOf(block('console', '$ a \\\n  b\n> c\none\n\ntwo\n$ d &  # x\n$ e && f # exit code 4'));
  t.like(steps, [
    { line: 2, command: 'a \\\n  b\nc', output: ['one', '', 'two'], exitCode: 0 },
    { line: 8, isBackground: true, output: [] },
    { isBackground: false, exitCode: 4 },
  ]);
});

test('stepsOf: a program runs at once, and the next text block is its output', (t) => {
  t.like(stepsOf(block('python', 'print(1)') + block('text', '1')), [
    { type: 'file', text: 'print(1)\n' },
    { command: 'python3 example-1.py', output: ['1'] },
  ]);
});

test('stepsOf: no block is skipped without a reason', (t) => {
  t.throws(() => stepsOf(block('yaml', 'a: b')), { message: /cannot run a "yaml" block/ });
  t.throws(() => stepsOf(block('text', 'a')), { message: /cannot run a "text" block/ });
  t.throws(() => stepsOf(block('js', '// a.mjs\nb()')), { message: /no later block runs a.mjs/ });
  t.throws(() => stepsOf(`${block('yaml', 'a: b')}<!-- Not run in CI: -->\n`));
  t.throws(() => stepsOf(`${block('yaml', 'a: b')}Not run in CI: readers would see this.\n`));
  t.like(stepsOf(`${block('sh', 'a')}<!-- Not run in CI: needs a Pi. -->\n`), [{ type: 'skip' }]);
  t.like(stepsOf(`1. A list\n\n   \`\`\`console\n   $ a\n   \`\`\`\n`), [{ command: 'a' }]);
});

test('outputMatches: foreground lines keep their order, and background lines need not', (t) => {
  t.true(outputMatches(['a', 'y', 'b', 'x'], ['a', 'b'], ['x', 'y']));
  t.false(outputMatches(['b', 'a'], ['a', 'b'], []));
  t.false(outputMatches(['a'], ['a'], ['x']));
  t.true(outputMatches(['token … (a)', '…', 'z'], ['token  7 (a)', 'b', 'c', 'z'], []));
  t.false(outputMatches(['a.c'], ['abc'], []));
});
