/**
 * The playground's page as the agent serves it at `/playground`. The page contains the servers themselves, so it belongs
 * to one version of the program: a single binary carries it, and a checkout makes it when it is first asked for.
 */

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import process from 'node:process';
import { promisify } from 'node:util';
import { gunzipSync, gzipSync } from 'node:zlib';
import { headersOf } from '../http/html-page.ts';
import { ApiProblem } from '../http/problem.ts';
import type { Answer } from '../http/server.ts';
import { carriedPlayground } from './embedded.ts';

/** Several times what the page has. */
const PAGE_BYTES_MAX = 16 * 1_048_576;

interface Page {
  readonly headers: Readonly<Record<string, string>>;
  readonly html: string;
  /** A third of the size. */
  readonly zipped: Uint8Array;
}

let page: Promise<Page> | null = null;

function finished(html: string, zipped: Uint8Array = gzipSync(html)): Page {
  // The page's worker is made from a text in the page, and computes checksums with WebAssembly.
  const headers = headersOf(html, { 'worker-src': 'blob:', 'script-src': "'wasm-unsafe-eval'" });
  return { headers, html, zipped };
}

async function make(): Promise<Page> {
  const carried = carriedPlayground();
  if (carried !== null) return finished(gunzipSync(carried).toString('utf8'), carried);
  const main = join(import.meta.dirname, '..', '..', 'web', 'playground', 'main.ts');
  const run = promisify(execFile);
  try {
    const { stdout } = await run(process.execPath, [main, '--out', '-'], { maxBuffer: PAGE_BYTES_MAX });
    return finished(stdout);
  } catch (error) {
    page = null;
    const words = `Cannot make the playground: ${(error as Error).message}. In the checkout run npm ci`;
    throw new ApiProblem(503, 'no-playground', words);
  }
}

/** `encodings`: the request's accept-encoding. */
export async function playgroundPage(encodings: string | undefined): Promise<Answer> {
  const { headers, html, zipped } = await (page ??= make());
  const vary = { ...headers, vary: 'accept-encoding' };
  if (!/\bgzip\b(?!;q=0\b)/.test(encodings ?? '')) return { status: 200, headers: vary, body: html };
  return { status: 200, headers: { ...vary, 'content-encoding': 'gzip' }, body: zipped };
}
