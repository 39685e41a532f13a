// Builds a single executable that contains Node and the program, with pkg's SEA mode and without network access.
//
// pkg searches a cache in the home folder for the base Node binary before it downloads one, so it runs with a private
// home folder whose cache is prefilled. A Linux binary is stripped before the program is injected, because stripping
// it afterwards breaks it. A macOS binary is signed last, because any change invalidates the signature.
//
// The build is reproducible. Node embeds the main script's path, so the script is written to a temporary
// folder with a name of fixed length, and that name is overwritten in the result.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { stripExecutable } from './elf.ts';
import { signForMacOS } from './mac-signature.ts';
import { blobGeneratorNode, nodeBinary, nodeVersion, type Target } from './node-binary.ts';
import { CACHE, ROOT } from './places.ts';

/** mkdtemp adds six random characters. The folder is not under TMPDIR, whose length differs between machines. */
const FOLDER_PREFIX = '/tmp/bramble-';
const BUNDLE_NAME = 'bramble.cjs';

/** pkg's command line embeds assets only together with a virtual file system, so this calls its SEA step directly. */
const RUN_PKG = `const { pkg, entry, pkgTarget, output, assets } = JSON.parse(process.argv[1]);
const [target] = require(pkg + '/config.js').parseTargets([pkgTarget]);
require(pkg + '/sea.js').default(entry, { targets: [{ ...target, output }], signature: false, seaConfig: { assets } });`;

export function buildBinary(options: {
  readonly target: Target;
  /** The main script, in CommonJS. */
  readonly main: string;
  /** The files that the main script can read, by name. */
  readonly assets: Readonly<Record<string, Uint8Array>>;
  readonly outfile: string;
}): void {
  const { target, outfile, main, assets } = options;
  const home = preparePkgHome(target);
  const folder = mkdtempSync(FOLDER_PREFIX);
  const output = join(folder, isWindows(target) ? 'bramble.exe' : 'bramble');
  try {
    const entry = join(folder, BUNDLE_NAME);
    writeFileSync(entry, main);
    for (const [name, bytes] of Object.entries(assets)) writeFileSync(join(folder, name), bytes);
    const paths = Object.fromEntries(Object.keys(assets).map((name) => [name, join(folder, name)]));
    const pkgTarget = `node${nodeVersion(target)}-${target.replace('windows', 'win')}`;
    const pkg = join(ROOT, 'node_modules', '@yao-pkg', 'pkg', 'lib-es5');
    const args = ['-e', RUN_PKG, JSON.stringify({ pkg, entry, pkgTarget, output, assets: paths })];
    execFileSync(blobGeneratorNode(target), args, {
      // pkg must not run in the checkout: it would find a package.json there, and add a file system of its own.
      cwd: folder,
      env: { ...process.env, HOME: home, NODE_OPTIONS: '' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    const bytes = readFileSync(output);
    normalizeEmbeddedPath(bytes, entry);
    mkdirSync(dirname(outfile), { recursive: true });
    // Write and rename, because a running executable can be replaced but not overwritten.
    const staging = `${outfile}.${process.pid}.new`;
    writeFileSync(staging, bytes, { mode: 0o755 });
    if (target.startsWith('macos')) signForMacOS(staging);
    renameSync(staging, outfile);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

const isWindows = (target: Target): boolean => target.startsWith('windows');

/** Creates a home folder for pkg, with the target's Node binary cached and marked as verified. */
function preparePkgHome(target: Target): string {
  const system = target.replace('macos', 'darwin').replace('windows', 'win');
  const name = `node-v${nodeVersion(target)}-${system}`;
  const home = join(CACHE, 'pkg');
  const cache = join(home, '.pkg-cache', 'sea');
  const binary = isWindows(target) ? join(cache, `${name}.exe`) : join(cache, name, 'bin', 'node');
  const archive = join(cache, `${name}.${isWindows(target) ? 'zip' : 'tar.gz'}`);
  if (!existsSync(binary)) {
    const staging = `${binary}.${process.pid}`;
    mkdirSync(dirname(binary), { recursive: true });
    const stockBinary = readFileSync(nodeBinary(target));
    writeFileSync(staging, target.startsWith('linux') ? stripExecutable(stockBinary) : stockBinary, {
      mode: 0o755,
    });
    renameSync(staging, binary);
  }
  for (const marker of [`${binary}.ok`, archive, `${archive}.ok`]) writeFileSync(marker, '');
  return home;
}

function normalizeEmbeddedPath(bytes: Buffer, path: string): void {
  const placeholder = join(`${FOLDER_PREFIX}000000`, BUNDLE_NAME);
  let replacements = 0;
  for (let offset = bytes.indexOf(path); offset >= 0; offset = bytes.indexOf(path, offset + path.length)) {
    bytes.write(placeholder, offset, 'latin1');
    replacements += 1;
  }
  if (replacements === 0 || placeholder.length !== path.length) {
    throw new Error(`Cannot make the build reproducible: ${path} was expected in the binary`);
  }
}
