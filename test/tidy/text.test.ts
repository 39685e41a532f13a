// Hand-written files are clean, state their purpose, and have no broken links.

import test from 'ava';
import { isText } from './repository.ts';
import { readSource, repositoryPaths } from './source.ts';
import { headerViolations, isHandWritten, linkViolations, skipViolations, textViolations } from './text.ts';

test('hand-written files have clean whitespace, a header, and no broken link', (t) => {
  const paths = repositoryPaths();
  const sources = paths.filter(isHandWritten).map(readSource).filter(isText);
  for (const extension of ['.ts', '.yml', '.md', '.sh', '.json', '.css', '.html']) {
    t.true(
      sources.some(({ path }) => path.endsWith(extension)),
      `no ${extension} file is checked`,
    );
  }
  const violations = sources.flatMap((source) => [
    ...textViolations(source),
    ...headerViolations(source),
    ...skipViolations(source),
    ...linkViolations(source, paths),
  ]);
  t.deepEqual(violations, []);
});

test('textViolations: finds markers, trailing whitespace, tabs and a missing final newline', (t) => {
  const count = (text: string, path = 'a.yml'): number => textViolations({ path, text }).length;
  t.is(count('a: b\n\nc:\n  - d\n'), 0);
  t.is(count(''), 0);
  for (const text of ['a \n', 'a\r\n', '\ta\n', '  \ta\n', 'a', `# FIX${'ME'}\n`, `Who${'ever'} waits\n`])
    t.is(count(text), 1, text);
  t.is(count('\ta\n', 'a.go'), 0);
});

test('headerViolations: code, an empty comment or a single word is no header', (t) => {
  const count = (path: string, text: string): number => headerViolations({ path, text }).length;
  for (const text of ['', 'const a = 1; // what it is', '//\nconst a = 1;', '// Raft.\n'])
    t.is(count('core/a.ts', text), 1, text);
  for (const text of ['// What it is.', '/* What it is. */', '/**\n * What it is.\n */'])
    t.is(count('core/a.ts', text), 0, text);
  t.is(count('a.sh', '#!/bin/sh -e -u -x\nset -e\n'), 1);
  t.is(count('a.sh', '#!/bin/sh\n# Starts a node.\n'), 0);
});

test('skipViolations: a skip needs a comment above its statement', (t) => {
  const count = (text: string): number => skipViolations({ path: 'test/a.test.ts', text }).length;
  const skip = `const onLinux =\n  isLinux ? test : test${'.'}skip;\n`;
  t.is(count(skip), 1);
  t.is(count(`// Needs /proc.\n${skip}`), 0);
});

test('linkViolations: accepts files, folders, anchors and URLs, and names a missing target', (t) => {
  const find = (text: string): string[] =>
    linkViolations({ path: 'docs/a.md', text }, ['docs/b.md', 'core/c.ts']);
  t.deepEqual(find('[a](b.md#x) [b](../core/) [c](#x) [d](https://example.org/a)'), []);
  t.deepEqual(find('\n<img src="c.png">'), ['docs/a.md:2: links to c.png, which does not exist']);
});
