// The committed page matches its sources, and the agent lets no other code run in it.

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { consolePage } from '../../../agent/pages/console.ts';
import { buildBundle } from '../../../web/console/build.ts';

test('bundle.json: matches its sources; `npm run console` rebuilds it', (t) => {
  const committed = readFileSync(join(import.meta.dirname, '../../../web/console/bundle.json'), 'utf8');
  t.true(committed === buildBundle(), 'run npm run console and commit bundle.json');
});

test('consolePage: its policy allows exactly its own script and style, and no other host', (t) => {
  const { headers, body } = consolePage();
  const policy = headers['content-security-policy']!;
  const page = body.toString();
  for (const element of ['script', 'style']) {
    const parts = [...page.matchAll(new RegExp(`<${element}>([\\s\\S]*?)</${element}>`, 'g'))];
    t.is(parts.length, 1, element);
    const hash = createHash('sha256').update(parts[0]![1]!).digest('base64');
    t.true(policy.includes(`${element}-src 'sha256-${hash}'`), element);
  }
  t.regex(policy, /^default-src 'none'/);
  t.notRegex(page, /(?:src|href)="(?!data:|playground")/, 'everything is inside');
  t.notRegex(page, /\sstyle="/, 'the policy would drop it');
  t.is(headers['content-length'], String(body.length));
});
