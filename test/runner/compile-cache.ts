// Node's compile cache, which the tests and the program share. It saves a third of a short test's time.

import { spawnSync } from 'node:child_process';
import { existsSync, globSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

export const ROOT = join(import.meta.dirname, '..', '..');

const packages = join(ROOT, 'node_modules');
const user = process.getuid?.();

/** Caches stay out of another user's checkout, since its owner's next `npm ci` could not remove them. */
export const isOwnCheckout = user === undefined || statSync(packages).uid === user;

/** Returns the cache's folder. In a fresh clone it fills the cache first, so that not every process compiles. */
export function compileCache(): string {
  const folder = isOwnCheckout
    ? join(packages, '.cache', 'bramble')
    : join(tmpdir(), `bramble-cache-${user}`);
  if (existsSync(folder) || process.env.NODE_DISABLE_COMPILE_CACHE !== undefined) return folder;
  const sources = globSync(
    ['{core,host,service-manager,node-manager,cli,agent}/**/*.ts', 'test/support/*.ts'],
    {
      cwd: ROOT,
      exclude: ['web/console/**', 'core/lib*/**'],
    },
  );
  const imports = sources.map((file) => `import ${JSON.stringify(pathToFileURL(join(ROOT, file)).href)};`);
  // The last import fails on purpose, so that Node compiles the files and runs none of them.
  const program = [...imports, "import { nothing } from 'node:fs';"].join('\n');
  spawnSync(process.execPath, ['--input-type=module'], {
    input: program,
    env: { ...process.env, NODE_COMPILE_CACHE: folder },
  });
  return folder;
}
