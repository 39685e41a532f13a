/** Builds the manual as a static site, and serves it on loopback. */

import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import { extname, join } from 'node:path';
import { build } from 'vitepress';
import { buildPlayground } from '../../../web/playground/build.ts';

const MEDIA_TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.css': 'text/css',
  '.svg': 'image/svg+xml',
};

export async function buildSite(outDir: string): Promise<void> {
  await build(import.meta.dirname, { outDir });
  await writeFile(join(outDir, 'playground.html'), await buildPlayground());
}

/** VitePress' own preview server listens on every interface, and its development server exposes the whole checkout. */
export async function serveSite(folder: string, port: number): Promise<Server> {
  const server = createServer(async (request, response) => {
    // Parsing resolves `..`, so the path stays inside the folder.
    const path = URL.parse(request.url ?? '/', 'http://localhost')?.pathname ?? '/';
    const file = path.endsWith('/') ? `${path}index.html` : extname(path) === '' ? `${path}.html` : path;
    const body = await readFile(join(folder, file)).catch(() => null);
    const type = body === null ? 'text/plain' : (MEDIA_TYPES[extname(file)] ?? 'application/octet-stream');
    response.writeHead(body === null ? 404 : 200, { 'content-type': type }).end(body ?? 'Not found\n');
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return server;
}
