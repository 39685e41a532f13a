// Every file of a release carries the notices of what it contains.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { build } from 'esbuild';
import { bundleOptions } from '../../deploy/build/bundle.ts';
import { readManifest } from '../../deploy/build/bundled-packages.ts';
import { programCopyrightText } from '../../deploy/build/copyright.ts';
import { splitProgram } from '../../deploy/build/launcher.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { packageCompose } from '../../deploy/compose/archive.ts';
import { sourcesNotice } from '../../deploy/container/base.ts';
import { packageChart } from '../../deploy/helm/chart.ts';
import { temporaryFolder } from '../support/processes.ts';

test('version --licenses: the bundled program prints the notice of each package that it contains', async (t) => {
  const folder = temporaryFolder(t);
  const { main, assets } = await splitProgram({ version: '1.2.3', commit: 'abc' }, {}, true);
  for (const [name, content] of Object.entries({ ...assets, 'main.js': main }))
    writeFileSync(join(folder, name), content);
  const printed = execFileSync(process.execPath, [join(folder, 'main.js'), 'version', '--licenses'], {
    encoding: 'utf8',
    env: { NODE_DISABLE_COMPILE_CACHE: '1' },
  });
  t.is(printed, programCopyrightText());

  const { metafile } = await build({ ...bundleOptions(true), entryPoints: ['bin/start.ts'], metafile: true });
  const contained = Object.keys(metafile.inputs).flatMap(
    (path) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(path)?.[1] ?? [],
  );
  t.true(contained.includes('zod'));
  for (const installedAs of new Set(contained)) {
    // An alias installs a package under another name than its own.
    const { name } = readManifest(join(ROOT, 'node_modules', installedAs));
    t.regex(printed, new RegExp(`^${name}\n=+\n\n[^=]*?(Copyright|Apache License)`, 'm'));
  }
});

test('the chart and the Compose archive have the license', (t) => {
  const outfile = join(temporaryFolder(t), 'archive.tgz');
  for (const [pack, path] of [
    [packageChart, 'bramble/LICENSE'],
    [packageCompose, 'bramble-compose/LICENSE'],
  ] as const) {
    pack({ version: '1.2.3', outfile });
    const text = execFileSync('tar', ['-xOf', outfile, path], { encoding: 'utf8' });
    t.is(text, readFileSync(join(ROOT, 'LICENSE'), 'utf8'));
  }
});

test('sourcesNotice: names the source package and version, also of a rebuilt binary package', (t) => {
  const notice = sourcesNotice([
    'Package: busybox\nSource: busybox (1:1.35.0-4)\nVersion: 1:1.35.0-4+b3\n',
    'Package: libc6\nSource: glibc\nVersion: 2.36-9+deb12u7\n',
    'Package: tini\nVersion: 0.19.0-1\n',
  ]);
  t.deepEqual(notice.match(/(?<=apt-get source ).*/g), [
    'busybox=1:1.35.0-4',
    'glibc=2.36-9+deb12u7',
    'tini=0.19.0-1',
  ]);
  t.true(notice.includes('https://snapshot.debian.org/package/busybox/1%3A1.35.0-4/'));
});
