// Records a node's packages and all of /etc, so that a test can list exactly what a playbook changed.

import type { Bed, TestNode } from './bed.ts';

/** Maps `package NAME` to its version, and a path to its type, mode, owner, link target and checksum. */
export type NodeState = ReadonlyMap<string, string>;

const RECORD = `dpkg-query --show --showformat 'package \${Package}\\t\${db:Status-Status} \${Version}\\n' | grep -v not-installed
find /etc -printf '%p\\t%y %m %u:%g %l\\n'
find /etc -type f -exec sha256sum {} + | sed -E 's/^(\\S+)  (.*)/\\2\\t\\1/'`;

export async function recordState(bed: Bed, node: TestNode): Promise<NodeState> {
  const state = new Map<string, string>();
  for (const line of (await bed.on(node, RECORD)).trimEnd().split('\n')) {
    const [name, value] = line.split('\t') as [string, string];
    state.set(name, `${state.get(name) ?? ''}${value};`);
  }
  return state;
}

/** Lines such as `added /etc/bramble` that match none of the `allowed` patterns. In a pattern, `*` matches anything. */
export function unexpectedChanges(before: NodeState, after: NodeState, allowed: readonly string[]): string[] {
  const patterns = allowed.map(
    (one) => new RegExp(`^${one.replace(/[.+]/g, '\\$&').replaceAll('*', '.*')}$`),
  );
  const attributes = (state: NodeState, name: string) => state.get(name)?.split(';')[0];
  const verb = (name: string): string => {
    if (!before.has(name)) return 'added';
    if (!after.has(name)) return 'removed';
    return attributes(before, name) === attributes(after, name) ? 'edited' : 'replaced';
  };
  return [...new Set([...before.keys(), ...after.keys()])]
    .filter((name) => before.get(name) !== after.get(name))
    .map((name) => `${verb(name)} ${name}`)
    .filter((change) => !patterns.some((pattern) => pattern.test(change)))
    .sort();
}

/** What may differ after reset.yml: caches and backups that the system's own tools rewrite, and empty drop-in folders. */
export const AFTER_RESET: readonly string[] = [
  'edited /etc/ld.so.cache',
  ...['passwd', 'group', 'shadow', 'gshadow', 'subuid', 'subgid'].map((name) => `* /etc/${name}-`),
  'added /etc/systemd/journald.conf.d',
  'added /etc/systemd/timesyncd.conf.d',
  'added /etc/systemd/system.conf.d',
];

/** What site.yml may change on any node. It edits only the user database and the lists of ufw's rules. */
export const AFTER_SITE: readonly string[] = [
  ...AFTER_RESET,
  ...['passwd', 'group', 'shadow', 'gshadow'].map((name) => `edited /etc/${name}`),
  'edited /etc/ufw/user.rules',
  'added /etc/*bramble*',
  'added package bramble',
  // The package's setting for needrestart is there.
  'added /etc/needrestart',
  'added /etc/needrestart/conf.d',
  // The monitoring packages, with their own files and dependencies.
  'added package prometheus*',
  'added package promtool',
  'added package libjs-*',
  'added package node-jquery',
  'added package javascript-common',
  'added /etc/apache2*',
  'added /etc/lighttpd*',
  'added package fonts-glyphicons-halflings',
  'added /etc/*prometheus*',
  'added package nftables',
  'added package libnftables1',
  'added package libjansson4',
  'added /etc/nftables.conf',
];
