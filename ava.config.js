// How ava finds and runs the tests. A file's name says its tier: *.test.ts is quick and runs all
// the time, *.soak.ts is long, *.sim.ts is the simulator at length, *.system.ts needs root and
// touches the machine.

import { spawnSync } from 'node:child_process';
import { existsSync, globSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath, pathToFileURL } from 'node:url';

const tier = process.env.BRAMBLE_TEST_TIER ?? 'test';
// A file that is named on the command line runs whatever its tier.
const isNamed = process.argv.slice(2).some((argument) => /^[^!].*\.ts(:[\d,-]+)?$/.test(argument));
const suffixes = isNamed ? 'test,integration,system,soak,sim,system-soak' : tier;
const files = suffixes.includes(',') ? `test/**/*.{${suffixes}}.ts` : `test/**/*.${suffixes}.ts`;

// The tests and the program share Node's compile cache, which saves a third of a short test's time. Root keeps its cache
// out of another user's checkout, since that user's next npm ci could not remove it.
const packages = fileURLToPath(new URL('node_modules', import.meta.url));
const isOwn = process.getuid === undefined || statSync(packages).uid === process.getuid();
const environmentVariables = {
  NODE_COMPILE_CACHE: join(isOwn ? packages : tmpdir(), '.cache', 'bramble'),
};

// In a fresh clone one process fills the cache first. Otherwise each process that misses a file would load the compiler.
// The last import fails on purpose, so that Node compiles the files and runs none of them.
if (!existsSync(environmentVariables.NODE_COMPILE_CACHE)) {
  const sources = globSync([files, 'core/**/*.ts', 'agent/**/*.ts'], {
    exclude: ['agent/console/browser/**'],
  });
  const imports = sources.map((file) => `import ${JSON.stringify(pathToFileURL(file).href)};`);
  const program = [...imports, "import { nothing } from 'node:fs';"].join('\n');
  spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    env: { ...process.env, ...environmentVariables },
    stdio: 'ignore',
  });
}

// The longest files begin first, so that none runs alone at the end.
const LONG = [
  'ansible.system.ts',
  'dashboards.system.ts',
  'faults-netem.system.ts',
  'console.system.ts',
  'ansible-owner.system.ts',
  'playbooks.system.ts',
  'chaos.soak.ts',
  'flood.soak.ts',
  'npm.soak.ts',
  'lossy-link.soak.ts',
  'cli-lab.soak.ts',
  'cluster.soak.ts',
  'power-cut.soak.ts',
  'damaged-log.soak.ts',
  'idle.soak.ts',
];
const place = (file) => (LONG.includes(basename(file)) ? LONG.indexOf(basename(file)) : LONG.length);

export default {
  cache: isOwn,
  // An array, not an object: Node strips the types itself, so ava needs no loader for .ts.
  extensions: ['ts'],
  files: [files],
  // Counted from the last result of any test; ava's own 10 s would cut one that is merely quiet. CI runs the simulator beside
  // the other tiers, where it may get no processor for minutes.
  timeout: { test: '2m', sim: '60m' }[suffixes] ?? '10m',
  sortTestFiles: (left, right) => place(left) - place(right),
  // A process for each file: worker threads now and then crash Node where they end.
  workerThreads: false,
  environmentVariables,
  // A file of the simulator uses all processors. Other tests often wait for a process, a lease or a timer, so it takes
  // several files to keep two processors busy.
  concurrency: { sim: 1, test: 4, integration: 4, soak: 4, system: 2 }[tier] ?? 1,
};
