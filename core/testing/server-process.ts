/**
 * Runs `bramble test-server`, and exchanges its JSON lines. In a process of its own, the server is safe from the test's
 * mocks and busy loops. It keeps this process alive only while a response is pending.
 */

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { keepAlive } from '../node/host-lookup.ts';

/** The program of this package. A bundle has none beside it, and uses the one on the PATH. */
function program(): readonly [string, ...string[]] {
  let script = '';
  try {
    // core/lib, which replaces this folder in a package, is at the same depth.
    script = join(import.meta.dirname, '../../bin/bramble.cjs');
  } catch {
    // The package has CommonJS's name for this folder, which a bundle in ES module format lacks.
  }
  if (!existsSync(script)) return ['bramble'];
  const isNode = process.versions.bun === undefined && process.versions.deno === undefined;
  return [isNode ? process.execPath : 'node', script];
}

export class ServerProcess {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #lines: AsyncIterator<string>;
  /** Resolves to why the process has ended. */
  readonly #ended: Promise<string>;

  constructor(flags: readonly string[]) {
    const [command, ...args] = program();
    const child = spawn(command, [...args, 'test-server', ...flags]);
    this.#child = child;
    let stderr = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => (stderr += text));
    child.stdin.on('error', () => {});
    this.#ended = new Promise((resolve) => {
      child.on('error', ({ message }) => resolve(`cannot run ${command} (${message})`));
      child.on('close', () => resolve(stderr.trim() || 'the test server is stopped'));
    });
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    child.unref();
    for (const pipe of [child.stdin, child.stdout, child.stderr]) (pipe as Partial<Socket>).unref?.();
  }

  ready(action: string): Promise<{ readonly servers: readonly string[]; readonly gateway: string | null }> {
    return keepAlive(this.#read(action));
  }

  async request(action: string, request: object): Promise<void> {
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    const { ok, error } = await keepAlive(this.#read<{ ok: boolean; error?: string }>(action));
    if (!ok) throw new Error(error);
  }

  async #read<T>(action: string): Promise<T> {
    const { done, value } = await this.#lines.next();
    if (done) throw new Error(`${action}: ${await this.#ended}`);
    return JSON.parse(value);
  }

  async stop(): Promise<void> {
    this.#child.stdin.end();
    await keepAlive(this.#ended);
  }
}
