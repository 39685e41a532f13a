// Reads a host's variables from a YAML inventory with its group_vars and host_vars, on machines without Ansible.
//
// Precedence is Ansible's. A child group overrides its parents. At equal depth, the higher ansible_group_priority
// wins, and then the name that sorts last. group_vars override the groups' variables in the inventory file, and host
// variables override both. Whatever only Ansible can evaluate (host ranges, templates, vaults, INI, plugins) is refused.

import { existsSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type Document, type ErrorCode, LineCounter, parseDocument, type Tags, visit } from 'yaml';
import { readText } from '../../host/installation/files.ts';
import { type Host, unknownHostError, VARIABLES, type Variables, type Warn } from './variables.ts';

export const INSTALL_ANSIBLE = 'install Ansible (the package ansible-core; on Windows, in WSL)';

/** The parser needs about 300 times the size of its source in memory. */
const SOURCE_CHARACTERS_MAX = 262_144;

interface Group {
  readonly parents: Set<string>;
  vars: Variables;
}

interface Inventory {
  readonly groups: Map<string, Group>;
  /** Each host's own variables, and the groups that list it directly. */
  readonly hosts: Map<string, { vars: Variables; readonly groups: Set<string> }>;
}

/** A scalar with the tag `!unsafe` (a literal that is no template) or `!vault`. */
class Tagged {
  readonly literal: string | null;

  constructor(literal: string | null) {
    this.literal = literal;
  }
}

/** `folders` may contain group_vars and host_vars. Later folders override earlier ones. */
export function readHostFromYaml(source: string, name: string, folders: readonly string[], warn: Warn): Host {
  const inventory: Inventory = { groups: new Map(), hosts: new Map() };
  const document = parseYaml(source, 'the inventory', warn);
  if ('plugin' in document) throw new Error(`the inventory uses a plugin: ${INSTALL_ANSIBLE}`);
  for (const [group, body] of Object.entries(document)) addGroup(inventory, group, body, 'all', warn);
  const hosts = [...inventory.hosts.keys()];
  if (!hosts.includes(name)) throw unknownHostError(name, hosts);
  const merged = mergeVariables(inventory, name, folders, warn);
  const cluster = String(merged.bramble_group ?? 'bramble');
  const peers = hosts.filter(
    (host) => host !== name && groupsByPrecedence(inventory, host).includes(cluster),
  );
  return {
    variables: Object.fromEntries(VARIABLES.map((key) => [key, evaluate(key, merged[key])])),
    names: Object.keys(merged).filter((key) => key.startsWith('bramble_')),
    peers: Object.fromEntries(
      peers.map((peer) => [peer, mergeVariables(inventory, peer, folders, () => {})]),
    ),
  };
}

function evaluate(name: string, value: unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => evaluate(name, item));
  if (value instanceof Tagged) {
    if (value.literal === null)
      throw new Error(`${name} is encrypted with Ansible Vault: ${INSTALL_ANSIBLE}`);
    return value.literal;
  }
  if (typeof value === 'string' && /\{[{%#]/.test(value)) {
    throw new Error(`${name} is a template, which only Ansible evaluates: ${INSTALL_ANSIBLE}`);
  }
  return value;
}

/** Adapts YAML 1.1 to Ansible's parser, for which `y`, `n` and `1e3` are strings. Dates stay strings as well. */
function ansibleTags(tags: Tags): Tags {
  const adapted = tags.flatMap((tag): Tags => {
    if (typeof tag === 'string' || tag.collection !== undefined || tag.test === undefined) return [tag];
    if (tag.tag.endsWith(':timestamp')) return [];
    return [{ ...tag, test: new RegExp(`(?!^([yYnN]|[-+]?\\d+[eE][-+]?\\d+)$)${tag.test.source}`) }];
  });
  return [
    ...adapted,
    { tag: '!unsafe', resolve: (literal: string) => new Tagged(literal) },
    { tag: '!vault', resolve: () => new Tagged(null) },
  ];
}

const CAUSES: Partial<Record<ErrorCode, string>> = {
  BAD_INDENT: 'wrong indentation',
  TAB_AS_INDENT: 'a tab in the indentation',
  BLOCK_AS_IMPLICIT_KEY: 'wrong indentation, or a value with a colon needs quotes',
  MISSING_CHAR: 'a quote, a bracket or a space is missing',
  BAD_DQ_ESCAPE: 'a value with a backslash needs single quotes',
  BAD_SCALAR_START: 'the value needs quotes',
  TAG_RESOLVE_FAILED: 'the value needs quotes',
};

function parseYaml(source: string, label: string, warn: Warn): Variables {
  if (source.startsWith('$ANSIBLE_VAULT')) {
    throw new Error(`${label} is encrypted with Ansible Vault: ${INSTALL_ANSIBLE}`);
  }
  if (source.length > SOURCE_CHARACTERS_MAX)
    throw new Error(`${label} is larger than 256 KiB: ${INSTALL_ANSIBLE}`);
  const lineCounter = new LineCounter();
  const options = { version: '1.1', merge: true, customTags: ansibleTags, lineCounter } as const;
  const document = parseDocument(source.replace(/\r\n?/g, '\n'), options);
  // Ansible also warns of a repeated key, and takes its last value.
  const isRepeat = ({ code }: { readonly code: string }): boolean => code === 'DUPLICATE_KEY';
  for (const { linePos } of document.errors.filter(isRepeat))
    warn(`${label}: line ${linePos?.[0].line}: a key is given twice, and only the last one counts`);
  const refusal = (cause: string): Error =>
    new Error(`${label} is not plain YAML (${cause}): fix it, or for other formats ${INSTALL_ANSIBLE}`);
  // The parser's messages quote the source, which may contain a password, so only their codes are shown.
  const problem = document.errors.find((error) => !isRepeat(error)) ?? document.warnings[0];
  if (problem !== undefined) {
    const { line, col } = problem.linePos?.[0] ?? {};
    throw refusal(`line ${line}, column ${col}: ${CAUSES[problem.code] ?? 'a syntax error'}`);
  }
  const aliasAt = findUnresolvedAlias(document);
  if (aliasAt !== undefined) {
    const { line, col } = lineCounter.linePos(aliasAt);
    throw refusal(`line ${line}, column ${col}: an alias has no anchor, or a value needs quotes`);
  }
  const value: unknown = document.toJS({ maxAliasCount: 10_000 }) ?? {};
  if (isMapping(value)) return value;
  throw refusal('it is not a mapping');
}

/** Returns its offset in the source. */
function findUnresolvedAlias(document: Document): number | undefined {
  const anchors = new Set<string | undefined>();
  let offset: number | undefined;
  visit(document, {
    Value: (_, { anchor }) => void anchors.add(anchor),
    Alias(_, { source, range }) {
      if (!anchors.has(source)) offset ??= range?.[0];
    },
  });
  return offset;
}

function isMapping(value: unknown): value is Variables {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function toMapping(value: unknown, label: string): Variables {
  if (value === null || value === undefined) return {};
  if (isMapping(value)) return value;
  // Ansible accepts `hosts: pi1` for a single name.
  if (typeof value === 'string' && !/\s/.test(value)) return { [value]: null };
  throw new Error(`${label} in the inventory must be a mapping: one name on each line, followed by a colon`);
}

/** Adds a group and its children. A group may be defined in several places, or listed as a child without a body. */
function addGroup(inventory: Inventory, name: string, value: unknown, parent: string, warn: Warn): void {
  const group = inventory.groups.get(name) ?? { parents: new Set<string>(), vars: {} };
  inventory.groups.set(name, group);
  if (parent !== 'all') group.parents.add(parent);
  // A later definition overrides an earlier one, so the sections are processed in the order of the file.
  for (const [key, section] of Object.entries(toMapping(value, `the group ${name}`))) {
    if (!['vars', 'hosts', 'children'].includes(key)) {
      warn(`the group ${name} has the key ${key}, which Ansible ignores; variables belong under vars`);
      continue;
    }
    const entries = toMapping(section, `${key} of ${name}`);
    if (key === 'vars') group.vars = { ...group.vars, ...entries };
    for (const [member, body] of Object.entries(entries)) {
      if (key === 'hosts') addHost(inventory, member, body, name);
      if (key === 'children') addGroup(inventory, member, body, name, warn);
    }
  }
}

function addHost(inventory: Inventory, name: string, vars: unknown, group: string): void {
  if (/[[\]:,]/.test(name)) {
    throw new Error(`the inventory has a port or a range of hosts, ${name}: ${INSTALL_ANSIBLE}`);
  }
  if (vars !== null && !isMapping(vars)) {
    throw new Error(
      `the host ${name} in the inventory must have a mapping, such as { ansible_host: ADDRESS }`,
    );
  }
  const host = inventory.hosts.get(name) ?? { vars: {}, groups: new Set<string>() };
  host.vars = { ...host.vars, ...vars };
  host.groups.add(group);
  inventory.hosts.set(name, host);
}

/** The host's groups and their ancestors without `all`, lowest precedence first. */
function groupsByPrecedence(inventory: Inventory, host: string): string[] {
  const groups = new Set(inventory.hosts.get(host)?.groups);
  // Iterating over a Set also visits the items that are added meanwhile.
  for (const group of groups)
    for (const parent of inventory.groups.get(group)?.parents ?? []) groups.add(parent);
  groups.delete('all');
  if (groups.size === 0) return ['ungrouped'];
  const priority = (group: string): number =>
    Number(inventory.groups.get(group)?.vars.ansible_group_priority ?? 1);
  return [...groups].sort(
    (a, b) => depth(inventory, a) - depth(inventory, b) || priority(a) - priority(b) || (a < b ? -1 : 1),
  );
}

/** The length of the longest path from `all` to the group. */
function depth(inventory: Inventory, name: string, descendants: readonly string[] = []): number {
  if (descendants.includes(name)) throw new Error(`the group ${name} in the inventory is its own child`);
  const parents = [...(inventory.groups.get(name)?.parents ?? [])];
  return 1 + Math.max(0, ...parents.map((parent) => depth(inventory, parent, [...descendants, name])));
}

function mergeVariables(
  inventory: Inventory,
  host: string,
  folders: readonly string[],
  warn: Warn,
): Variables {
  const groups = groupsByPrecedence(inventory, host);
  const fromFiles = (kind: string, names: readonly string[]): Variables[] =>
    folders
      .flatMap((folder) => names.flatMap((name) => variableFiles(join(folder, kind, name))))
      .map((path) => parseYaml(readText(path), path, warn));
  return Object.assign(
    {},
    ...['all', ...groups].map((group) => inventory.groups.get(group)?.vars),
    ...fromFiles('group_vars', ['all']),
    ...fromFiles('group_vars', groups),
    inventory.hosts.get(host)?.vars,
    ...fromFiles('host_vars', [host]),
  ) as Variables;
}

/** Like Ansible, uses only the first of NAME, NAME.yml, NAME.yaml and NAME.json that exists. It may be a folder. */
function variableFiles(stem: string): string[] {
  const path = ['', '.yml', '.yaml', '.json'].map((extension) => stem + extension).find(existsSync);
  return path === undefined ? [] : expandFolder(path);
}

function expandFolder(path: string): string[] {
  if (!statSync(path).isDirectory()) return [path];
  return readdirSync(path)
    .filter((name) => /^[^.]*[^.~]$|^[^.].*\.(ya?ml|json)$/.test(name))
    .sort()
    .flatMap((name) => expandFolder(join(path, name)));
}
