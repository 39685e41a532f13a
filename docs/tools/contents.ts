/** The manual's table of contents, from the pages in docs/. The index page and the site's sidebar both show it. */

import { globSync } from 'node:fs';
import { basename } from 'node:path';
import { ROOT, readText } from './files.ts';
import { blocks } from './markdown.ts';

export interface Chapter {
  readonly title: string;
  readonly pages: readonly { readonly title: string; readonly path: string }[];
}

/** `leadingPages` lists the pages that open a chapter, in reading order. The other pages follow alphabetically. */
const CHAPTERS = [
  { title: 'Start', files: '*.md', leadingPages: 'tutorial getting-started install how-it-works' },
  { title: 'Concepts', files: 'concepts/*.md', leadingPages: 'guarantees locks logs key-value services' },
  {
    title: 'Recipes',
    files: 'recipes/*.md',
    leadingPages:
      'adopt-service container-service virtual-ip dns-filter failover-service stateful-service change-service stop-service earlier-files health-checks work-queue cron-once config-reload leader-election service-discovery semaphore log-consumer running testing',
  },
  {
    title: 'Operations',
    files: 'operations/*.md',
    leadingPages:
      'raspberry-pi services differences flashing docker kubernetes cluster security firewall gateway rescue replace-node new-addresses backup-restore automatic-backups upgrade',
  },
  {
    title: 'Reference',
    files: 'reference/*.md',
    leadingPages: 'library python http cli configuration errors limits',
  },
  { title: 'Teaching', files: 'teaching/*.md', leadingPages: 'lab faults' },
  {
    title: 'Internals',
    files: 'internals/*.md',
    leadingPages: 'design architecture protocol timing storage testing',
  },
];

export function chapters(): Chapter[] {
  return CHAPTERS.map(({ title, files, leadingPages }) => {
    const order = leadingPages.split(' ');
    const rank = (path: string): number => order.indexOf(basename(path, '.md')) + 1 || order.length + 1;
    const pages = globSync(`docs/${files}`, { cwd: ROOT })
      .filter((path) => path !== 'docs/README.md')
      .sort()
      .sort((left, right) => rank(left) - rank(right))
      .map((path) => ({ path, title: /^# (.*)/m.exec(readText(path))?.[1] ?? basename(path) }));
    return { title, pages };
  }).filter(({ pages }) => pages.length > 0);
}

export function contentsList(): string {
  return blocks(
    chapters().flatMap(({ title, pages }) => [
      `## ${title}`,
      pages.map((page) => `- [${page.title}](${page.path.replace('docs/', '')})`).join('\n'),
    ]),
  );
}
