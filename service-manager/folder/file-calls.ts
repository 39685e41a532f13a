/**
 * Makes one call to the file system for many paths. An asynchronous call costs several times as much as the system call
 * behind it, and a synchronous one would keep this thread from renewing the lease while a disk stalls. Long lists
 * therefore go to a thread that makes synchronous calls. A small folder never starts that thread, which takes memory.
 */

import fs from 'node:fs';
import { Worker } from 'node:worker_threads';

const CONCURRENT_CALLS_MAX = 64;
/** A list of this length starts the thread. */
const THREAD_CALLS_MIN = 512;
const THREAD_IDLE_MS = 20_000;

/** It is a string, because the single binary has no file to load. An Error would lose its code on the way back. */
const THREAD_SOURCE = `const fs = require('node:fs');
const { parentPort } = require('node:worker_threads');
const line = (s) =>
  [Number(s.mode), Number(s.uid), Number(s.gid), s.dev, s.ino, Number(s.size), s.mtimeNs, s.ctimeNs].join(' ');
parentPort.on('message', ({ method, list, options }) => parentPort.postMessage(list.map((args) => {
  try {
    const result = Array.isArray(args) ? fs[method](...args) : fs[method](args, options);
    return method === 'lstatSync' ? line(result) : result;
  } catch ({ message, code, syscall }) {
    return { failure: { message, code, syscall } };
  }
})));`;

type Call =
  | 'chmod'
  | 'lchown'
  | 'lstat'
  | 'lutimes'
  | 'mkdir'
  | 'readdir'
  | 'readFile'
  | 'rename'
  | 'rmdir'
  | 'unlink'
  | 'writeFile';
type Arguments = readonly unknown[];

const lineOf = ({ mode, uid, gid, dev, ino, size, mtimeNs, ctimeNs }: fs.BigIntStats): string =>
  [mode, uid, gid, dev, ino, size, mtimeNs, ctimeNs].join(' ');

export const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? '';
export const isMissing = (error: unknown): boolean => ['ENOENT', 'ENOTDIR'].includes(codeOf(error));

/** Calls `step` for several items at once. After a failure, it rejects only when no call is in flight. */
export async function forEach<T>(items: readonly T[], step: (item: T) => Promise<unknown>): Promise<void> {
  for (let at = 0; at < items.length; at += CONCURRENT_CALLS_MAX) {
    const results = await Promise.allSettled(items.slice(at, at + CONCURRENT_CALLS_MAX).map(step));
    for (const result of results) if (result.status === 'rejected') throw result.reason;
  }
}

class CallThread {
  hasEnded = false;
  readonly #worker = new Worker(THREAD_SOURCE, {
    eval: true,
    execArgv: [],
    env: {},
    stdout: true,
    stderr: true,
    resourceLimits: { maxYoungGenerationSizeMb: 4 },
  });
  readonly #waiting: ((results: unknown[] | null) => void)[] = [];
  #idleTimer: NodeJS.Timeout | undefined;

  constructor() {
    this.#worker.on('error', () => this.#end());
    this.#worker.on('message', (results: unknown[]) => {
      this.#waiting.shift()?.(results);
      if (this.#waiting.length > 0) return;
      this.#worker.unref();
      this.#idleTimer = setTimeout(() => this.#end(), THREAD_IDLE_MS).unref();
    });
  }

  /** Resolves to null if the thread has failed. */
  run(request: object): Promise<unknown[] | null> {
    clearTimeout(this.#idleTimer);
    this.#worker.ref();
    this.#worker.postMessage(request);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #end(): void {
    this.hasEnded = true;
    for (const resolve of this.#waiting.splice(0)) resolve(null);
    void this.#worker.terminate();
  }
}

let thread: CallThread | null = null;

function threadFor(calls: number): CallThread | null {
  if (thread?.hasEnded) thread = null;
  try {
    if (calls >= THREAD_CALLS_MIN) thread ??= new CallThread();
  } catch {
    // At a limit on threads, the calls are only slower.
  }
  return calls > CONCURRENT_CALLS_MAX ? thread : null;
}

/**
 * Resolves to each call's result or error. The calls run in any order. Strings pass between threads far more cheaply
 * than objects, so a call may be just a path, which gets `options`, and the result of `lstat` is that of `lineOf`.
 */
export async function tryEach<T>(
  call: Call,
  list: readonly (Arguments | Buffer | string)[],
  options?: object,
): Promise<(T | Error)[]> {
  const replies = await threadFor(list.length)?.run({ method: `${call}Sync`, list, options });
  if (replies)
    return replies.map((reply) => {
      const failure = (reply as { failure?: object } | undefined)?.failure;
      return failure === undefined ? (reply as T) : Object.assign(new Error(), failure);
    });
  const results = new Array<T | Error>(list.length);
  const start = fs[call] as (...args: Arguments) => void;
  await forEach([...list.entries()], async ([index, args]) => {
    results[index] = await new Promise<T | Error>((resolve) =>
      start(
        ...(Array.isArray(args) ? args : [args, options]),
        (error: Error | null, result: fs.BigIntStats) =>
          resolve(error ?? ((call === 'lstat' ? lineOf(result) : result) as T)),
      ),
    );
  });
  return results;
}

/** Calls in slices, so that preparing them blocks this thread only briefly. Resolves to the items that failed with a `tolerated` code. */
export async function callEach<T>(
  call: Call,
  items: readonly T[],
  argumentsOf: (item: T) => Arguments,
  tolerated: readonly string[] = [],
): Promise<T[]> {
  const failed: T[] = [];
  for (const slice of slices(items)) {
    for (const [index, result] of (await tryEach(call, slice.map(argumentsOf))).entries()) {
      if (!(result instanceof Error)) continue;
      if (!tolerated.includes(codeOf(result))) throw result;
      failed.push(slice[index] as T);
    }
  }
  return failed;
}

/** Yields each batch with its results. It begins the next batch first, so that the thread and the caller work at once. */
export async function* readAhead<B, R>(
  batches: Iterable<B>,
  read: (batch: B) => Promise<R>,
): AsyncGenerator<[B, R]> {
  let last: [B, Promise<R>] | null = null;
  for (const batch of batches) {
    const reading = read(batch);
    // The caller may stop before it gets this batch.
    reading.catch(() => {});
    if (last !== null) yield [last[0], await last[1]];
    last = [batch, reading];
  }
  if (last !== null) yield [last[0], await last[1]];
}

/** The array may grow meanwhile. */
export function* slices<T>(items: readonly T[]): Generator<T[]> {
  for (let at = 0; at < items.length;) {
    const slice = items.slice(at, at + 2 * THREAD_CALLS_MIN);
    at += slice.length;
    yield slice;
  }
}
