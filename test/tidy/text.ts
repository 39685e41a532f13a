// Rules for texts of ours that are no TypeScript: playbooks, scripts, pages, styles, settings and what people read.

import { posix } from 'node:path';
import { found, hiddenActor, unfinished } from './bans.ts';
import { type Breach, lineAt, type Source } from './source.ts';

/** Files that programs or other projects have written. */
const written =
  /^package-lock\.json$|^agent\/(?:console\/bundle\.json|gateway\/bramble\.py)$|^dashboards\/(?:grafana\/dashboards|prometheus\/rules)\/|^test\/(?:bench\/results|fixtures)\//;

/** Whether a file is a text that this project writes by hand. */
export function isOwnText(path: string): boolean {
  return !path.endsWith('.ts') && !written.test(path);
}

const blanks: readonly { readonly pattern: RegExp; readonly advice: string }[] = [
  { pattern: /[ \t\r]+$/gm, advice: 'ends in blanks that are not seen: take them away' },
  { pattern: /^ *\t/gm, advice: 'is indented by a tab: use spaces' },
  { pattern: /[^\n](?![\s\S])/g, advice: 'is the last one and has no end: add a newline' },
];

/** Finds unfinished text and harmful blanks. For example, a shell takes a carriage return for a part of the last word. */
export function textBreaches(source: Source): Breach[] {
  const { path, text } = source;
  const isGo = path.endsWith('.go') || path.endsWith('go.mod');
  return [
    ...found(source, text, unfinished),
    ...found(source, text, hiddenActor),
    ...blanks.flatMap(({ pattern, advice }) =>
      isGo && advice.includes('tab')
        ? []
        : [...text.matchAll(pattern)].map((match) => `${path}:${lineAt(text, match.index)}: ${advice}`),
    ),
  ];
}

/** A script that does not say under its first line what it is. */
export function scriptBreaches({ path, text }: Source): Breach[] {
  if (!text.startsWith('#!') || /^#!.*\n(?:#|\/\/) *(?:\S+ +){2,}\S/.test(text)) return [];
  return [`${path}: does not open with a comment that says what it is`];
}

/** Links of a page that lead to no file or folder of the repository; other hosts are not asked. */
export function linkBreaches({ path, text }: Source, paths: readonly string[]): Breach[] {
  if (!path.endsWith('.md')) return [];
  const links = [...text.matchAll(/\]\((?<to>[^)\s]+)\)|(?:src|srcset|href)="(?<other>[^"]+)"/g)];
  return links.flatMap((match) => {
    const to = match.groups?.to ?? match.groups?.other ?? '';
    const target = posix.join(posix.dirname(path), to.replace(/#.*$/, '')).replace(/\/$/, '');
    const isThere = paths.some((one) => one === target || one.startsWith(`${target}/`));
    if (/^[a-z]+:|^#/.test(to) || isThere) return [];
    return [`${path}:${lineAt(text, match.index)}: leads to ${to}, which is not there`];
  });
}
