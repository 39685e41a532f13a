// Runs tests under c8 and prints their coverage by folder. It takes the arguments of `npm test`.

import { spawnSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ROOT } from './compile-cache.ts';
import { coverageTable, type FileCoverage } from './coverage-table.ts';

const REPORTS = join(ROOT, 'coverage');
const C8 = [
  join(ROOT, 'node_modules', 'c8', 'bin', 'c8.js'),
  // Files that no test loads count too.
  '--all',
  ...[
    'core',
    'host',
    'service-manager',
    'node-manager',
    'cli',
    'agent',
    'bin',
    'checker',
    'dashboards',
    'deploy',
    'examples',
    'gateway',
    'http',
    'lab',
    'sim',
    'web',
  ].map((folder) => `--include=${folder}/**/*.ts`),
  '--exclude=core/lib*/**',
  '--merge-async',
  '--reporter=json-summary',
  '--reporter=html',
  `--reports-dir=${REPORTS}`,
];

rmSync(REPORTS, { recursive: true, force: true });
const tests = [process.execPath, join(import.meta.dirname, 'main.ts'), '--fresh', ...process.argv.slice(2)];
const { status } = spawnSync(process.execPath, [...C8, ...tests], {
  cwd: ROOT,
  stdio: 'inherit',
  // V8's coverage is imprecise for functions that come from the compile cache.
  env: { ...process.env, NODE_DISABLE_COMPILE_CACHE: '1' },
});
rmSync(join(REPORTS, 'tmp'), { recursive: true, force: true });

const { total: _, ...files } = JSON.parse(readFileSync(join(REPORTS, 'coverage-summary.json'), 'utf8'));
const byPath = Object.entries<FileCoverage>(files).map(
  ([path, file]) => [relative(ROOT, path), file] as const,
);
console.log(`\n${coverageTable(new Map(byPath))}\n\nCoverage by file and line: coverage/index.html`);
process.exitCode = status ?? 1;
