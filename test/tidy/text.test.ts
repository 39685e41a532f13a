// Text files other than TypeScript are finished and clean, and their links lead somewhere.

import test from 'ava';
import { isText } from './repository.ts';
import { lengthBreaches } from './shape.ts';
import { readSource, repositoryPaths } from './source.ts';
import { isOwnText, linkBreaches, scriptBreaches, textBreaches } from './text.ts';

test('texts: finished, clean, not too long, scripts say what they are, and links lead somewhere', (t) => {
  const paths = repositoryPaths();
  const sources = paths.filter(isOwnText).map(readSource).filter(isText);
  for (const ending of ['.yml', '.md', '.sh', '.json', '.css', '.html']) {
    t.true(
      sources.some(({ path }) => path.endsWith(ending)),
      `no ${ending} is looked at`,
    );
  }
  const breaches = sources.flatMap((source) => [
    ...textBreaches(source),
    ...scriptBreaches(source),
    ...linkBreaches(source, paths),
    ...lengthBreaches(source),
  ]);
  t.deepEqual(breaches, []);
});

test('textBreaches: marks of something unfinished, blanks at a line’s end, tabs, and a missing last newline', (t) => {
  const count = (text: string, path = 'a.yml'): number => textBreaches({ path, text }).length;
  t.is(count('a: b\n\nc:\n  - d\n'), 0);
  t.is(count(''), 0);
  for (const text of ['a \n', 'a\r\n', '\ta\n', '  \ta\n', 'a', `# FIX${'ME'}\n`]) t.is(count(text), 1, text);
  t.is(count('\ta\n', 'a.go'), 0);
});

test('textBreaches: pages, playbooks and scripts name who acts, too', (t) => {
  const text = `Who${'ever'} has the key may write.\n`;
  for (const path of ['README.md', 'ansible/site.yml', 'deploy/package/postinst'])
    t.is(textBreaches({ path, text }).length, 1, path);
});

test('scriptBreaches: a script says what it is under its first line', (t) => {
  const count = (text: string): number => scriptBreaches({ path: 'a.sh', text }).length;
  t.is(count('#!/bin/sh\n# What it is.\n'), 0);
  t.is(count('no script\n'), 0);
  for (const text of ['#!/bin/sh\n', '#!/bin/sh\nset -e\n', '#!/bin/sh\n# Script.\n'])
    t.is(count(text), 1, text);
});

test('linkBreaches: a link leads to a file, a folder, a heading or another host', (t) => {
  const count = (text: string): number =>
    linkBreaches({ path: 'docs/a.md', text }, ['README.md', 'docs/a.md', 'docs/b/c.md']).length;
  for (const to of ['../README.md', '../README.md#top', 'b/', 'b/c.md', '#here', 'https://a.example/b'])
    t.is(count(`[a](${to})`), 0, to);
  t.is(count('[a](b/d.md)'), 1);
  t.is(count('<img src="d.webp">'), 1);
});
