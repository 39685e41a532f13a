/** The manual's table of contents, from the pages in docs/. The index page and the site's sidebar both show it. */

import { globSync } from 'node:fs';
import { basename, posix } from 'node:path';
import { ROOT, readText } from './files.ts';
import { blocks } from './markdown.ts';

export interface Chapter {
  readonly title: string;
  readonly pages: readonly { readonly title: string; readonly path: string }[];
}

/**
 * In the order in which an owner needs them. Each line of `pages` is a folder of docs/ and pages in it. A chapter also
 * gets the pages in its `others` that no chapter names, alphabetically.
 */
const CHAPTERS: readonly { title: string; pages: readonly string[]; others?: string }[] = [
  { title: 'Start', pages: ['. tutorial getting-started install how-it-works'], others: '.' },
  {
    title: 'Set up a cluster',
    pages: [
      'operations raspberry-pi flashing firewall security gateway ansible-collection docker kubernetes cluster',
    ],
  },
  {
    title: 'Services',
    pages: [
      'recipes adopt-service common-services container-service failover-service virtual-ip service-groups',
      'operations services',
      'recipes maintain-service',
      'concepts services',
    ],
  },
  {
    title: 'Look after the cluster',
    pages: ['operations status alerting backup-restore monitoring console reboot upgrade'],
    others: 'operations',
  },
  {
    title: 'When something is wrong',
    pages: [
      'operations troubleshooting runbook',
      'recipes recover-service earlier-files',
      'operations replace-node new-addresses',
    ],
  },
  {
    title: 'Recipes',
    pages: [
      'recipes dns-filter health-checks cron-once work-queue config-reload leader-election service-discovery',
      'recipes semaphore log-consumer reading-in-grafana running testing',
    ],
    others: 'recipes',
  },
  { title: 'Concepts', pages: ['concepts guarantees locks logs key-value'], others: 'concepts' },
  {
    title: 'Reference',
    pages: [
      'reference library python http cli configuration errors limits service-rules service-units states',
    ],
    others: 'reference',
  },
  { title: 'Teaching', pages: ['teaching lab faults'], others: 'teaching' },
  {
    title: 'Internals',
    pages: ['internals design architecture protocol timing storage testing'],
    others: 'internals',
  },
];

function pathsOf(line: string): string[] {
  const [folder = '', ...names] = line.split(' ');
  return names.map((name) => posix.join('docs', folder, `${name}.md`));
}

function unnamedIn(folder: string): string[] {
  const named = ['docs/README.md', ...CHAPTERS.flatMap(({ pages }) => pages.flatMap(pathsOf))];
  return globSync(posix.join('docs', folder, '*.md'), { cwd: ROOT })
    .filter((path) => !named.includes(path))
    .sort();
}

export function chapters(): Chapter[] {
  return CHAPTERS.map(({ title, pages, others }) => ({
    title,
    pages: [...pages.flatMap(pathsOf), ...(others === undefined ? [] : unnamedIn(others))].map((path) => ({
      path,
      title: /^# (.*)/m.exec(readText(path))?.[1] ?? basename(path),
    })),
  }));
}

export function contentsList(): string {
  return blocks(
    chapters().flatMap(({ title, pages }) => [
      `## ${title}`,
      pages.map((page) => `- [${page.title}](${page.path.replace('docs/', '')})`).join('\n'),
    ]),
  );
}
