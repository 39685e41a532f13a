/**
 * Builds a web page from the sources of a checkout. The result is cached in .artifacts/pages under a fingerprint of
 * the sources, so all agents that run from the checkout share one build. The cache is optional: if the checkout is
 * read-only, each agent builds the page itself.
 */

import { execFile } from 'node:child_process';
import { createHash, randomUUID } from 'node:crypto';
import { glob, mkdir, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { PageName } from './embedded.ts';

/** The scripts that print a page. They run in a child process, so the agent never loads the bundler. */
const BUILD_SCRIPTS: Readonly<Record<PageName, string>> = {
  console: 'web/console/build.ts',
  playground: 'web/playground/main.ts',
};

/** A superset of the files that either page is built from. */
const SOURCES = ['{web,agent,core,sim,checker}/**/*.{ts,tsx,css,html}', 'package-lock.json', 'LICENSE'];
const PAGE_BYTES_MAX = 16 * 1_048_576;

async function fingerprintSources(root: string): Promise<string> {
  const files: string[] = [];
  for await (const file of glob(SOURCES, { cwd: root })) files.push(file);
  const hash = createHash('sha256');
  for (const file of files.sort()) {
    // An editor's temporary file may be deleted before it is examined.
    const stats = await stat(join(root, file)).catch(() => null);
    hash.update(`${file} ${stats?.size} ${stats?.mtimeMs}\n`);
  }
  return hash.digest('hex').slice(0, 16);
}

/** Returns null if the file is missing, or was truncated by a power cut. */
async function readCache(path: string): Promise<Uint8Array | null> {
  try {
    const gzipped = await readFile(path);
    return gunzipSync(gzipped).length > 0 ? gzipped : null;
  } catch {
    return null;
  }
}

/** Writes atomically, because several agents may build at once, and deletes the page's outdated builds. */
async function writeCache(
  directory: string,
  name: PageName,
  file: string,
  gzipped: Uint8Array,
): Promise<void> {
  await mkdir(directory, { recursive: true });
  const temporary = join(directory, `${file}.${randomUUID()}`);
  await writeFile(temporary, gzipped);
  await rename(temporary, join(directory, file));
  for (const entry of await readdir(directory)) {
    if (entry.startsWith(`${name}-`) && !entry.startsWith(file))
      await rm(join(directory, entry), { force: true });
  }
}

/** Returns the gzipped page, from the cache if no source file has changed. */
export async function checkoutPage(
  name: PageName,
  root: string = join(import.meta.dirname, '..', '..'),
): Promise<Uint8Array> {
  const directory = join(root, '.artifacts', 'pages');
  const file = `${name}-${await fingerprintSources(root)}.html.gz`;
  const cached = await readCache(join(directory, file));
  if (cached !== null) return cached;
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [join(root, BUILD_SCRIPTS[name]), '--out', '-'],
    {
      maxBuffer: PAGE_BYTES_MAX,
    },
  );
  const gzipped = gzipSync(stdout);
  await writeCache(directory, name, file, gzipped).catch(() => {});
  return gzipped;
}
