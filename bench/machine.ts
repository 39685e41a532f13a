// Describes the benchmark machine and the software versions, for the report.

import { createRequire } from 'node:module';
import { cpus, release, totalmem } from 'node:os';
import { ETCD_VERSION } from './etcd.ts';
import { firstOutputLine } from './processes.ts';
import type { Results } from './results.ts';

export function describeMachine(folder: string): Results['machine'] {
  const [device = 'unknown', type = ''] = (
    firstOutputLine('findmnt', '-nro', 'SOURCE,FSTYPE', '-T', folder) ?? ''
  ).split(' ');
  return {
    processor: cpus()[0]?.model ?? 'unknown',
    cores: cpus().length,
    memoryGibibytes: Math.round(totalmem() / 2 ** 30),
    kernel: `Linux ${release()}`,
    disk: `${type} on ${device}`,
  };
}

export function softwareVersions(): Record<string, string> {
  const etcd3 = createRequire(import.meta.url)('etcd3/package.json') as { version: string };
  const commit = firstOutputLine('git', 'rev-parse', '--short', 'HEAD') ?? 'unknown';
  return {
    bramble: commit,
    node: process.version.slice(1),
    etcd: ETCD_VERSION,
    go: firstOutputLine('go', 'version')?.split(' ')[2]?.replace(/^go/, '') ?? 'none',
    etcd3: etcd3.version,
  };
}
