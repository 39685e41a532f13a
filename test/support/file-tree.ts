// Describes a folder, so that a test can compare two of them.

import { hash } from 'node:crypto';
import { lstatSync, readdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';

/** The mode, owner and content of everything in it, by path. It omits bramble's lock files, which a boot makes void. */
export function describeTree(root: string): Record<string, string> {
  const tree: Record<string, string> = {};
  const visit = (path: string): void => {
    const at = join(root, path);
    const stats = lstatSync(at);
    tree[path] = `${stats.mode.toString(8)} ${stats.uid}:${stats.gid}`;
    if (stats.isFile()) tree[path] += ` ${stats.size} ${hash('sha1', readFileSync(at))}`;
    if (stats.isSymbolicLink()) tree[path] += ` ${readlinkSync(at)}`;
    if (stats.isDirectory()) for (const name of readdirSync(at)) if (name !== 'lock') visit(join(path, name));
  };
  visit('.');
  return tree;
}
