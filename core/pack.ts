// Builds core/lib, which replaces the sources in a package, because Node does not strip types under node_modules.
//
//   lib/library.js     the whole library and libsodium as one CommonJS file, which load.cjs loads
//   lib/*.d.ts         its declarations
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

const folder = import.meta.dirname;
const packages = join(folder, '..', 'node_modules');
const final = join(folder, 'lib');
const staging = join(folder, `lib.${process.pid}`);

/** The package's entry points; `files` in tsconfig.pack.json names the same. */
const ENTRIES = ['index', 'rpc'];

function main(): void {
  for (const name of readdirSync(folder)) {
    // Left by a run that was killed.
    if (/^lib\.\d+$/.test(name)) rmSync(join(folder, name), { recursive: true });
  }
  declare();
  for (const name of readdirSync(staging, { recursive: true, encoding: 'utf8' })) {
    const path = join(staging, name);
    if (!name.endsWith('.d.ts')) continue;
    const fixed = fixDeclaration(readFileSync(path, 'utf8'));
    refuseStraySpecifiers(name, fixed);
    writeFileSync(path, fixed);
  }
  bundle();
  writeFileSync(join(staging, 'package.json'), '{ "type": "commonjs" }\n');
  copyFileSync(join(folder, '..', 'LICENSE'), join(staging, 'LICENSE'));
  copyFileSync(join(packages, 'libsodium', 'LICENSE'), join(staging, 'LICENSE.libsodium'));
  rmSync(final, { recursive: true, force: true });
  renameSync(staging, final);
}

function declare(): void {
  const compiler = join(packages, 'typescript', 'bin', 'tsc');
  if (!existsSync(compiler)) {
    fail(`Cannot build the package: no compiler at ${compiler}. Run npm ci in the checkout.`);
  }
  const { status, stdout } = spawnSync(
    process.execPath,
    [compiler, '-p', 'tsconfig.pack.json', '--outDir', staging],
    { cwd: folder, encoding: 'utf8', stdio: ['ignore', 'pipe', 'inherit'] },
  );
  // Print the compiler's output on stderr, because `npm pack --json` uses stdout for its result.
  process.stderr.write(stdout);
  if (status !== 0) fail(`Cannot build the package: tsc exited with code ${status}. Fix the errors above.`);
}

function bundle(): void {
  const library = ENTRIES.map((entry) => `export * as ${entry} from './${entry}.ts';`).join('\n');
  const options = [
    '--bundle',
    '--platform=node',
    '--format=cjs',
    '--target=node20',
    '--keep-names',
    '--charset=utf8',
    // libsodium reads this only in a browser.
    '--define:import.meta.url=undefined',
  ];
  const outfile = `--outfile=${join(staging, 'library.js')}`;
  execFileSync(join(packages, 'esbuild', 'bin', 'esbuild'), [...options, '--log-level=warning', outfile], {
    cwd: folder,
    input: library,
    stdio: ['pipe', 'ignore', 'inherit'],
  });
}

/** Rewrites `./a.ts` imports in a declaration file to `./a.js`, which tsc does not do. */
function fixDeclaration(text: string): string {
  const fixed = text.replace(/((?:\bfrom|\bimport)\s*\(?\s*)(['"])(\.[^'"]*)\.ts\2/g, '$1$2$3.js$2');
  // The default libs lack the disposal types, so a project with default settings needs this reference.
  const disposes = /\b(?:Async)?Disposable\b|\bSymbol\.(?:asyncD|d)ispose\b/.test(fixed);
  return disposes ? `/// <reference lib="esnext.disposable" />\n${fixed}` : fixed;
}

/** Rejects import specifiers that resolve only in a checkout. */
function refuseStraySpecifiers(name: string, text: string): void {
  const stray = /(?:\bfrom|\bimport)\s*\(?\s*['"](#[^'"]*|\.[^'"]*(?<!\.d)\.ts)['"]/.exec(text);
  if (stray !== null) {
    fail(`Cannot pack lib/${name}: it imports "${stray[1]}". Import by a relative path that ends in .ts.`);
  }
}

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  rmSync(staging, { recursive: true, force: true });
  process.exit(1);
}

main();
