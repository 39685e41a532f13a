// Every source file opens with what it is and keeps to its length.

import test from 'ava';
import { functionBreaches, lengthBreaches, openingBreaches } from './shape.ts';
import { typeScriptSources } from './source.ts';

test('core, agent and examples: every file opens with a comment that says what it is', (t) => {
  t.deepEqual(typeScriptSources('core', 'agent', 'playground', 'examples').flatMap(openingBreaches), []);
});

test('sources: no file is longer than it may be', (t) => {
  const sources = typeScriptSources(
    'core',
    'agent',
    'playground',
    'test',
    'deploy',
    'dashboards',
    'examples',
    '.ci',
  );
  t.deepEqual(
    sources.flatMap((source) => lengthBreaches(source)),
    [],
  );
});

test('openingBreaches: code, an empty comment or a single word is no opening', (t) => {
  const missing = [
    '',
    'const a = 1; // what it is',
    '//\nconst a = 1;',
    '// Raft.\n',
    `import a from 'a';\n// What it is.`,
  ];
  for (const text of missing) t.is(openingBreaches({ path: 'core/a.ts', text }).length, 1, text);
  const present = [
    '// What it is.',
    '/* What it is. */',
    '/**\n * What it is.\n */',
    '#!/usr/bin/env node\n// What it is.',
  ];
  for (const text of present) t.is(openingBreaches({ path: 'core/a.ts', text }).length, 0, text);
});

test('lengthBreaches: 400 lines of code are fine, 401 need a reason, and 801 are refused even with one', (t) => {
  const count = (path: string, lines: number, reasons: Record<string, string> = {}): number =>
    lengthBreaches({ path, text: '// A comment.\n\n'.repeat(99) + 'a();\n'.repeat(lines) }, reasons).length;
  t.is(count('core/a.ts', 400), 0);
  t.is(count('core/a.ts', 401), 1);
  t.is(count('core/a.ts', 401, { 'core/a.ts': 'one thing' }), 0);
  t.is(count('core/a.ts', 800, { 'core/a.ts': 'one thing' }), 0);
  t.is(count('core/a.ts', 801, { 'core/a.ts': 'one thing' }), 1);
  t.is(count('test/a.test.ts', 800), 0);
  t.is(count('test/a.test.ts', 801), 1);
});

test('core, agent, deploy, dashboards and examples: every function fits a screen', (t) => {
  t.deepEqual(
    typeScriptSources('core', 'agent', 'playground', 'deploy', 'dashboards', 'examples').flatMap(
      functionBreaches,
    ),
    [],
  );
});

test('functionBreaches: 70 lines are fine, 71 are too many', (t) => {
  const count = (head: string, lines: number): number =>
    functionBreaches({ path: 'core/a.ts', text: `${head} {\n${'  a();\n'.repeat(lines - 2)}}\n` }).length;
  for (const head of ['export function a(b: number): string', '  async #a(b: () => void): Promise<void>']) {
    t.is(count(head, 70), 0, head);
    t.is(count(head, 71), 1, head);
  }
  t.is(count('  if (a)', 71), 0);
});
