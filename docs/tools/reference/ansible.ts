/** The reference of the playbooks, the roles' variables and the example inventory. */

import { existsSync, globSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parse } from 'yaml';
import { ROOT, readText } from '../files.ts';
import { blocks, code, codeBlock, escapeProse, sentence, table } from '../markdown.ts';

interface Option {
  readonly description?: string | readonly string[];
  readonly type?: string;
  readonly elements?: string;
  readonly default?: unknown;
  readonly choices?: readonly unknown[];
}

interface EntryPoint {
  readonly short_description?: string;
  readonly options?: Readonly<Record<string, Option>>;
}

/** A playbook describes itself in the first paragraph of its opening comment. */
function playbookRow(path: string): string[] {
  const comment = /^(?:# .*\n)+/m.exec(readText(path))?.[0] ?? '';
  return [code(basename(path)), escapeProse(comment.replace(/^# /gm, '').trim())];
}

function defaultText(value: unknown): string {
  if (value === undefined) return '';
  if (typeof value !== 'string' || value === '') return code(JSON.stringify(value));
  return value.length > 60 ? 'computed' : code(value);
}

function roleSection(specPath: string): string {
  const role = dirname(dirname(specPath));
  const defaultsPath = `${role}/defaults/main.yml`;
  const defaults = (existsSync(join(ROOT, defaultsPath)) ? parse(readText(defaultsPath)) : null) ?? {};
  const entryPoints: Record<string, EntryPoint> = parse(readText(specPath), { merge: true }).argument_specs;
  const options = new Map(Object.values(entryPoints).flatMap((entry) => Object.entries(entry.options ?? {})));
  const rows = [...options].map(([name, option]) => [
    code(name),
    [option.type ?? 'str', option.elements].filter((part) => part !== undefined).join(' of '),
    defaultText(defaults[name] ?? option.default),
    escapeProse([option.description ?? []].flat().join(' ')) +
      (option.choices === undefined ? '' : ` One of ${option.choices.map(defaultText).join(', ')}.`),
  ]);
  return blocks(
    `## Role ${basename(role)}`,
    escapeProse(sentence(entryPoints.main?.short_description ?? '')),
    table(['Variable', 'Type', 'Default', 'Description'], rows),
  );
}

export function ansibleReference(): string {
  const paths = (pattern: string): string[] => globSync(`ansible/${pattern}`, { cwd: ROOT }).sort();
  const playbooks = paths('*.yml').filter((path) => /^- name:/m.test(readText(path)));
  return blocks(
    '## Playbooks',
    table(['Playbook', 'Description'], playbooks.map(playbookRow)),
    paths('roles/*/meta/argument_specs.yml').map(roleSection),
    '## Example inventory',
    codeBlock('yaml', readText('ansible/inventory.example')),
  );
}
