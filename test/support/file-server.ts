// Serves a folder over HTTP as GitHub serves a release's files: through a redirect to a URL without the file's name.

import { once } from 'node:events';
import { createReadStream, existsSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Teardown } from './processes.ts';

/** `requested` collects the paths that clients ask for. */
export async function serveFiles(t: Teardown, folder: string): Promise<{ url: string; requested: string[] }> {
  const requested: string[] = [];
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '/', 'http://localhost');
    const index = searchParams.get('asset');
    if (index !== null) return void createReadStream(join(folder, requested[Number(index)]!)).pipe(response);
    const location = `/?asset=${requested.push(pathname) - 1}`;
    if (existsSync(join(folder, pathname))) response.writeHead(302, { location }).end();
    else response.writeHead(404).end();
  }).listen(0, '127.0.0.1');
  t.teardown(() => void server.close());
  await once(server, 'listening');
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, requested };
}
