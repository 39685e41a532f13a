/** The manual's table of contents, from the pages in docs/. The index page and the site's sidebar both show it. */

import { globSync } from 'node:fs';
import { basename } from 'node:path';
import { ROOT, readText } from './files.ts';
import { blocks } from './markdown.ts';

export interface Chapter {
  readonly title: string;
  readonly pages: readonly { readonly title: string; readonly path: string }[];
}

/** The pages about services, from several folders, in the order in which an owner needs them. */
const SERVICE_PAGES = [
  'docs/recipes/adopt-service.md',
  'docs/recipes/common-services.md',
  'docs/recipes/service-groups.md',
  'docs/recipes/container-service.md',
  'docs/recipes/failover-service.md',
  'docs/recipes/virtual-ip.md',
  'docs/operations/services.md',
  'docs/recipes/maintain-service.md',
  'docs/recipes/recover-service.md',
  'docs/recipes/earlier-files.md',
  'docs/concepts/services.md',
  'docs/concepts/service-files.md',
  'docs/reference/service-units.md',
];

/** `leadingPages` lists the pages that open a chapter, in reading order. The other pages follow alphabetically. */
const CHAPTERS = [
  { title: 'Start', files: '*.md', leadingPages: 'tutorial getting-started install how-it-works' },
  { title: 'Services', paths: SERVICE_PAGES },
  { title: 'Concepts', files: 'concepts/*.md', leadingPages: 'guarantees locks logs key-value' },
  {
    title: 'Recipes',
    files: 'recipes/*.md',
    leadingPages:
      'dns-filter health-checks work-queue cron-once config-reload leader-election service-discovery semaphore log-consumer reading-in-grafana running testing',
  },
  {
    title: 'Operations',
    files: 'operations/*.md',
    leadingPages:
      'raspberry-pi flashing docker kubernetes cluster security firewall gateway replace-node new-addresses backup-restore automatic-backups upgrade',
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

function pathsOf(files: string, leadingPages: string): string[] {
  const order = leadingPages.split(' ');
  const rank = (path: string): number => order.indexOf(basename(path, '.md')) + 1 || order.length + 1;
  return globSync(`docs/${files}`, { cwd: ROOT })
    .filter((path) => path !== 'docs/README.md' && !SERVICE_PAGES.includes(path))
    .sort()
    .sort((left, right) => rank(left) - rank(right));
}

export function chapters(): Chapter[] {
  return CHAPTERS.map((chapter) => ({
    title: chapter.title,
    pages: (chapter.paths ?? pathsOf(chapter.files, chapter.leadingPages)).map((path) => ({
      path,
      title: /^# (.*)/m.exec(readText(path))?.[1] ?? basename(path),
    })),
  })).filter(({ pages }) => pages.length > 0);
}

export function contentsList(): string {
  return blocks(
    chapters().flatMap(({ title, pages }) => [
      `## ${title}`,
      pages.map((page) => `- [${page.title}](${page.path.replace('docs/', '')})`).join('\n'),
    ]),
  );
}
