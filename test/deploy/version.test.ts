import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import manifest from '../../agent/package.json' with { type: 'json' };
import { ROOT } from '../../deploy/build/places.ts';
import { setVersion, statedVersions, VERSION_FILES } from '../../deploy/build/version.ts';
import { bramble, temporaryFolder } from '../support/processes.ts';

const { version } = manifest;
const paths = Object.keys(VERSION_FILES);
const everywhere = (stated: string) => Object.fromEntries(paths.map((path) => [path, [stated]]));
const read = (root: string, path: string): string => readFileSync(join(root, path), 'utf8');

test('version: the program, the packages and the chart agree', async (t) => {
  t.deepEqual(statedVersions(ROOT), everywhere(version));
  t.like(JSON.parse((await bramble(t, ['version', '--json'])).stdout.toString()), { version });
});

test('version: the changelog and the table of releases have it', (t) => {
  t.is(/^## (\d+\.\d+\.\d+) /m.exec(read(ROOT, 'CHANGELOG.md'))?.[1], version);
  const rows = read(ROOT, 'docs/operations/upgrade.md').matchAll(/^\| ([\d.]+) \|[^|]+\| (\d+) \|/gm);
  const [, release, clusterVersion] = [...rows].at(-1) ?? [];
  t.is(release, version);
  t.true(Number(clusterVersion) <= CLUSTER_VERSION);
});

test('setVersion: changes every copy, and no dependency that has the same version', (t) => {
  const root = temporaryFolder(t);
  for (const path of paths) cpSync(join(ROOT, path), join(root, path));
  // A dependency in package-lock.json has this version.
  setVersion(root, '0.1.0');
  setVersion(root, '10.20.30');
  t.deepEqual(statedVersions(root), everywhere('10.20.30'));
  for (const path of paths) t.is(read(root, path).replaceAll('10.20.30', version), read(ROOT, path), path);
});
