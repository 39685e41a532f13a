// Builds core/lib, which replaces the sources in a package, because Node does not strip types under node_modules.
//
//   lib/library.js     the whole library and libsodium as one CommonJS file, which load.cjs loads
//   lib/*.d.ts         its declarations
//   lib/*.d.mts        the same declarations, for `import`
//
// A checkout never runs from lib. The folder is built under a temporary name and then renamed, so it is never
// incomplete.
//
// Usage: node pack.ts, as npm's prepack does.

import { execFileSync, spawnSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { fixDeclaration, withoutBuiltinRequires } from './pack-rewrites.ts';

const folder = import.meta.dirname;
const nodeModules = join(folder, '..', 'node_modules');
const outputFolder = join(folder, 'lib');
const stagingFolder = join(folder, `lib.${process.pid}`);

/** The package's entry points and their modules; `files` in tsconfig.pack.json names the same. */
const ENTRIES = { index: 'index', rpc: 'rpc', testing: 'testing/index' };

function main(): void {
  for (const name of readdirSync(folder)) {
    // Left by a run that was killed.
    if (/^lib\.\d+$/.test(name)) rmSync(join(folder, name), { recursive: true });
  }
  emitDeclarations();
  for (const name of readdirSync(stagingFolder, { recursive: true, encoding: 'utf8' })) {
    const path = join(stagingFolder, name);
    if (!name.endsWith('.d.ts')) continue;
    const fixed = fixDeclaration(readFileSync(path, 'utf8'));
    rejectCheckoutOnlyImports(name, fixed);
    writeFileSync(path, fixed);
  }
  for (const [entry, module] of Object.entries(ENTRIES))
    writeFileSync(join(stagingFolder, `${entry}.d.mts`), `export * from './${module}.js';\n`);
  bundle();
  writeFileSync(join(stagingFolder, 'package.json'), '{ "type": "commonjs" }\n');
  copyFileSync(join(folder, '..', 'LICENSE'), join(stagingFolder, 'LICENSE'));
  copyFileSync(join(nodeModules, 'libsodium', 'LICENSE'), join(stagingFolder, 'LICENSE.libsodium'));
  rmSync(outputFolder, { recursive: true, force: true });
  renameSync(stagingFolder, outputFolder);
}

function emitDeclarations(): void {
  const compiler = join(nodeModules, 'typescript', 'bin', 'tsc');
  if (!existsSync(compiler)) {
    fail(`Cannot build the package: no compiler at ${compiler}. Run npm ci in the checkout.`);
  }
  const { status, stdout } = spawnSync(
    process.execPath,
    [compiler, '-p', 'tsconfig.pack.json', '--outDir', stagingFolder],
    { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] },
  );
  // Print the compiler's output on stderr, because `npm pack --json` uses stdout for its result.
  process.stderr.write(stdout);
  if (status !== 0) fail(`Cannot build the package: tsc exited with code ${status}. Fix the errors above.`);
}

function bundle(): void {
  const library = Object.entries(ENTRIES)
    .map(([entry, module]) => `export * as ${entry} from './${module}.ts';`)
    .join('\n');
  const options = [
    '--bundle',
    '--platform=node',
    '--format=cjs',
    '--target=node26',
    '--keep-names',
    '--charset=utf8',
    // libsodium reads this only in a browser.
    '--define:import.meta.url=undefined',
    '--define:import.meta.dirname=__dirname',
    // Jest cannot run `import()` in CommonJS.
    '--supported:dynamic-import=false',
  ];
  const path = join(stagingFolder, 'library.js');
  execFileSync(
    join(nodeModules, 'esbuild', 'bin', 'esbuild'),
    [...options, '--log-level=warning', `--outfile=${path}`],
    {
      cwd: folder,
      input: library,
      stdio: ['pipe', 'ignore', 'inherit'],
    },
  );
  writeFileSync(path, withoutBuiltinRequires(readFileSync(path, 'utf8')));
}

/** Rejects import specifiers that resolve only in a checkout. */
function rejectCheckoutOnlyImports(name: string, text: string): void {
  const match = /(?:\bfrom|\bimport)\s*\(?\s*['"](#[^'"]*|\.[^'"]*(?<!\.d)\.ts)['"]/.exec(text);
  if (match !== null) {
    fail(`Cannot pack lib/${name}: it imports "${match[1]}". Import by a relative path that ends in .ts.`);
  }
}

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  rmSync(stagingFolder, { recursive: true, force: true });
  process.exit(1);
}

main();
