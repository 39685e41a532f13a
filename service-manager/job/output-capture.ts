/**
 * Captures CMD's stdout, and the end of its stderr, which is also passed on.
 *
 * Node's pipes are sockets, on which `echo x > /dev/stderr` fails, and a file would be truncated by it. So CMD writes
 * to unlinked FIFOs.
 */

import { type ChildProcess, spawnSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, rmSync } from 'node:fs';
import { Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { nodeClock } from '../../core/node/clock.ts';
import type { Captured, CaptureRequest } from './watch-protocol.ts';

/** Node cannot create a FIFO, so one run of `mkfifo` creates this many. */
const FIFOS_PER_BATCH = 32;
const STDERR_BYTES_KEPT = 4_096;
/** How long to wait after CMD's success for a background process, such as a filter, that still has its output open. */
const OUTPUT_WAIT_MS = 5_000;
/** The same for output that is no result. */
const LINGER_MS = 100;
/** The time in which the watcher must learn of CMD's end, so that a job that has succeeded stays within its time limit. */
const REPORT_MS = 500;

/** Whether `event` happens in time. The immediate lets the event loop read the pipes, even if this process was stalled. */
function happensWithin(event: Promise<unknown> | undefined, waitMs: number): Promise<boolean> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => setImmediate(resolve, false), waitMs);
    void Promise.resolve(event).then(() => {
      clearTimeout(timer);
      // A signal that has closed the pipe, by killing its writer, is handled only in the next turn of the event loop.
      setImmediate(resolve, true);
    });
  });
}

interface Fifo {
  readonly read: number;
  readonly write: number;
}

const spareFifos: Fifo[] = [];

function createFifos(parent: string): void {
  let directory: string | null = null;
  try {
    directory = mkdtempSync(join(parent, 'bramble-output-'));
    const paths = Array.from({ length: FIFOS_PER_BATCH }, (_, at) => join(directory as string, String(at)));
    spawnSync('mkfifo', paths, { stdio: 'ignore' });
    for (const path of paths) {
      const read = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
      spareFifos.push({ read, write: openSync(path, constants.O_WRONLY) });
    }
  } catch {
    // The caller tries the next option.
  }
  if (directory !== null) rmSync(directory, { recursive: true, force: true });
}

/** Null if no FIFO can be created. Only Linux reopens the file behind /dev/stdout, so the others need none. */
function takeFifo(): Fifo | null {
  if (process.platform !== 'linux') return null;
  for (const parent of ['/dev/shm', tmpdir()]) if (spareFifos.length === 0) createFifos(parent);
  return spareFifos.pop() ?? null;
}

export class OutputCapture {
  /** CMD's stdout and stderr, for the `stdio` option. */
  readonly stdio: readonly [number | 'pipe' | 'inherit', number | 'pipe'];
  readonly #fifos: readonly (Fifo | null)[];
  readonly #stdoutBytesMax: number;
  readonly #limitAtMs: number;
  #child: ChildProcess | null = null;
  readonly #closed: Promise<unknown>[] = [];
  /** Null once it is too long, or CMD has ended. */
  #stdout: Buffer[] | null = [];
  #stdoutBytes = 0;
  #stderr = Buffer.alloc(0);

  constructor({ stdoutBytesMax, limitAtMs }: CaptureRequest) {
    this.#limitAtMs = limitAtMs ?? Number.POSITIVE_INFINITY;
    const stdout = stdoutBytesMax === null ? null : takeFifo();
    const stderr = takeFifo();
    this.#fifos = [stdout, stderr];
    this.#stdoutBytesMax = stdoutBytesMax ?? 0;
    this.stdio = [stdoutBytesMax === null ? 'inherit' : (stdout?.write ?? 'pipe'), stderr?.write ?? 'pipe'];
  }

  /** Call this right after the spawn, even if that has failed. */
  attach(child: ChildProcess): void {
    this.#child = child;
    const [stdout, stderr] = [child.stdout, child.stderr].map((pipe, at) => {
      const fifo = this.#fifos[at];
      if (fifo) closeSync(fifo.write);
      const stream = fifo ? new Socket({ fd: fifo.read, writable: false }) : pipe;
      if (stream)
        this.#closed.push(new Promise((resolve) => stream.on('error', () => {}).on('close', resolve)));
      return stream;
    });
    stdout?.on('data', (chunk: Buffer) => {
      this.#stdoutBytes += chunk.length;
      this.#stdout?.push(chunk);
      if (this.#stdoutBytes <= this.#stdoutBytesMax) return;
      this.#stdout = null;
      // As with `head`, SIGPIPE ends a command whose output is endless.
      stdout.destroy();
    });
    stderr?.on('data', (chunk: Buffer) => {
      process.stderr.write(chunk);
      this.#stderr = Buffer.concat([this.#stderr, chunk]).subarray(-STDERR_BYTES_KEPT);
    });
  }

  /** Call this once CMD has exited. */
  async finish(): Promise<Captured> {
    const leftMs = this.#child?.exitCode === 0 ? this.#limitAtMs - nodeClock.now() - REPORT_MS : 0;
    const [isClosed] = await Promise.all([
      // If stdout is not captured, the end of stderr shows that the processes which share both have ended.
      happensWithin(this.#closed[0], Math.max(LINGER_MS, Math.min(OUTPUT_WAIT_MS, leftMs))),
      happensWithin(this.#closed.at(-1), LINGER_MS),
    ]);
    const stdout = this.#stdout && Buffer.concat(this.#stdout).toString('base64');
    this.#stdout = null;
    return { stdout, stderr: this.#stderr.toString(), isOpen: !isClosed };
  }
}
