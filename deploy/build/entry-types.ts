// Writes the declarations of the entries in bin/entries (`bramble/cli` and others) for the npm package.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import process from 'node:process';
import { fixDeclaration } from '../../core/pack-rewrites.ts';
import { ROOT } from './places.ts';

const ENTRIES = join(ROOT, 'bin', 'entries');
const SPECIFIER = /((?:\bfrom|\bimport)\s*\(?\s*['"])((?:\.|#|bramble)[^'"]*)/g;

/** `folder` is two levels below bin/. core/lib must be built already. */
export function writeEntryTypes(folder: string): void {
  const emitted = `${folder}.all`;
  emitDeclarations(emitted);
  const pending: string[] = [];
  const sources = readFileSync(join(ENTRIES, 'sources.ts'), 'utf8');
  mkdirSync(folder);
  for (const [, entry, module = ''] of sources.matchAll(/^export \* as (\w+) from '..\/..\/(.*)\.ts'/gm)) {
    // The sources export more values than the entry does.
    const names = /export const (\{[^}]*\})/.exec(readFileSync(join(ENTRIES, `${entry}.mjs`), 'utf8'))?.[1];
    const text = `export ${names} from './${module}.js';\nexport type * from './${module}.js';\n`;
    writeFileSync(join(folder, `${entry}.d.ts`), `/// <reference types="node" />\n${text}`);
    writeFileSync(join(folder, `${entry}.d.mts`), `export * from './${entry}.js';\n`);
    pending.push(module);
  }
  for (const module of pending) {
    const path = join(folder, `${module}.d.ts`);
    if (existsSync(path)) continue;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, declarationOf(module, emitted, pending));
  }
  rmSync(emitted, { recursive: true });
}

/** Adds the modules that the declaration imports to `imports`. */
function declarationOf(module: string, emitted: string, imports: string[]): string {
  const relative = (to: string): string =>
    `./${posix.relative(`/bin/program/types/${posix.dirname(module)}`, to)}.js`;
  // A class with private fields is compatible only with its own declaration, so the library's must not be repeated.
  const inLibrary = module.replace(/^core\//, '/core/lib/');
  if (inLibrary !== module && existsSync(join(ROOT, `${inLibrary}.d.ts`)))
    return `export * from '${relative(inLibrary)}';\n`;
  const text = fixDeclaration(readFileSync(join(emitted, `${module}.d.ts`), 'utf8'));
  return text.replace(SPECIFIER, (_match, start: string, specifier: string) => {
    const path = specifier.startsWith('.') ? posix.join(posix.dirname(module), specifier) : specifier;
    const imported = path === 'bramble' ? 'core/index' : path.replace(/^#|\.[jt]s$/g, '');
    imports.push(imported);
    return start + relative(`/bin/program/types/${imported}`);
  });
}

function emitDeclarations(outDir: string): void {
  const compiler = join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc');
  execFileSync(process.execPath, [compiler, '-p', join(ENTRIES, 'tsconfig.pack.json'), '--outDir', outDir], {
    stdio: ['ignore', 2, 2],
  });
}
