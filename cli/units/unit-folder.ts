/** Finds the folder of a service on this node, in the drop-in that `enable` has written. */

import { existsSync, readFileSync } from 'node:fs';
import type { Place } from '../folder/local-folder.ts';
import { dropInPath, type Instance } from './drop-in.ts';

/** Null if the unit runs without --folder. */
export function parseUnitFolder(dropIn: string): Place | null {
  const line = /^ExecStart=(.+)$/m.exec(dropIn)?.[1] ?? '';
  const words = [...line.matchAll(/"((?:[^"\\]|\\.)*)"|\S+/g)].map(([word, quoted]) =>
    (quoted ?? word).replace(/\\.|%%|\$\$/g, (escaped) => escaped.slice(1)),
  );
  const path = words.find((_, index) => words[index - 1] === '--folder');
  const patterns = words.flatMap((word) => /^--exclude=(.+)/.exec(word)?.[1] ?? []);
  return path === undefined ? null : { path, patterns };
}

export function findUnitFolder(lock: string): Place | null {
  const instances: Instance[] = [{ template: 'failover', name: lock }];
  if (lock.startsWith('vip-')) instances.unshift({ template: 'vip', name: lock.slice('vip-'.length) });
  const path = instances.map(dropInPath).find((each) => existsSync(each));
  return path === undefined ? null : parseUnitFolder(readFileSync(path, 'utf8'));
}
