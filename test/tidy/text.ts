// Rules for hand-written files that the linter does not check: whitespace, leftover markers, headers and links.

import { posix } from 'node:path';
import { lineAt, type Source, type Violation } from './source.ts';

const GENERATED =
  /^package-lock\.json$|^ansible\/roles\/monitoring\/files\/(?:grafana|prometheus)\/|^agent\/gateway\/bramble\.py$|^dashboards\/(?:grafana\/dashboards|prometheus\/rules)\/|^bench\/results\/|^test\/fixtures\//;

export function isHandWritten(path: string): boolean {
  return !GENERATED.test(path);
}

/** Whitespace can do harm: a shell, for example, reads a carriage return as a part of the last word. */
const RULES: readonly { readonly pattern: RegExp; readonly message: string }[] = [
  { pattern: /[ \t\r]+$/gm, message: 'has trailing whitespace' },
  { pattern: /^ *\t/gm, message: 'is indented by a tab' },
  { pattern: /[^\n](?![\s\S])/g, message: 'lacks the final newline' },
  { pattern: /\b(?:FIXM[E]|X{3}|HAC[K])\b/g, message: 'marks unfinished work' },
  {
    pattern: /\bwhom?[e]ver\b/gi,
    message: 'does not say who acts: name the client, the leader or the holder',
  },
];

export function textViolations({ path, text }: Source): Violation[] {
  const isGo = path.endsWith('.go') || path.endsWith('go.mod');
  return RULES.filter(({ message }) => !(isGo && message.includes('tab'))).flatMap(({ pattern, message }) =>
    [...text.matchAll(pattern)].map((match) => `${path}:${lineAt(text, match.index)}: ${message}`),
  );
}

/** Scripts, and TypeScript outside the tests, open with a comment that states their purpose. */
export function headerViolations({ path, text }: Source): Violation[] {
  const needsHeader = text.startsWith('#!') || (/\.tsx?$/.test(path) && !path.startsWith('test/'));
  const hasHeader = /^(?:#|\/\/|\/\*\*?(?:\n \*)?) *(?:\S+ +){2,}\S/.test(text.replace(/^#!.*\n/, ''));
  return needsHeader && !hasHeader ? [`${path}: does not open with a comment that states its purpose`] : [];
}

/** A test that may be skipped has the reason in a comment above its statement. The linter misses conditional skips. */
export function skipViolations({ path, text }: Source): Violation[] {
  if (!/^test\/.*\.ts$/.test(path)) return [];
  const lines = text.split('\n');
  return [...text.matchAll(/\btest(?:\.\w+)*\.(?:skip|todo|failing)\b/g)].flatMap((match) => {
    const line = lineAt(text, match.index);
    const start = lines.findLastIndex((each, index) => index < line && /^\S/.test(each));
    const hasReason = [start - 1, line - 2].some((index) =>
      /^\s*(?:\/\/|\/?\*).*\w/.test(lines[index] ?? ''),
    );
    return hasReason ? [] : [`${path}:${line}: skips a test without a comment that gives the reason`];
  });
}

/** Finds relative links of a Markdown page that lead to no file or folder of the repository. */
export function linkViolations({ path, text }: Source, paths: readonly string[]): Violation[] {
  if (!path.endsWith('.md')) return [];
  const links = [...text.matchAll(/\]\((?<markdown>[^)\s]+)\)|(?:src|srcset|href)="(?<html>[^"]+)"/g)];
  return links.flatMap((match) => {
    const link = match.groups?.markdown ?? match.groups?.html ?? '';
    const target = posix.join(posix.dirname(path), link.replace(/#.*$/, '')).replace(/\/$/, '');
    const exists = paths.some((candidate) => candidate === target || candidate.startsWith(`${target}/`));
    if (/^[a-z]+:|^#/.test(link) || exists) return [];
    return [`${path}:${lineAt(text, match.index)}: links to ${link}, which does not exist`];
  });
}
