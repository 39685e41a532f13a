/** Verifies a run: checks its history, and compares the servers' plain-file copies of the logs. */

import { createReadStream, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { HistoryReader, judge, type Verdict } from '../../sim/index.ts';

/** The checker yields to the event loop this often, so that Ctrl-C is handled. */
const YIELD_INTERVAL_MS = 50;
/** How long a server may take to write the records that it has applied to its plain files. */
const FILES_TIMEOUT_MS = 10_000;

export async function checkHistoryFile(path: string, timeoutMs: number): Promise<Verdict> {
  const reader = new HistoryReader();
  for await (const line of createInterface({ input: createReadStream(path) })) {
    if (!reader.add(line)) break;
  }
  const steps = judge(reader.finish(), { clock: performance, timeoutMs });
  let yieldedAt = performance.now();
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) return step.value;
    if (performance.now() - yieldedAt < YIELD_INTERVAL_MS) continue;
    await new Promise((resolve) => setImmediate(resolve));
    yieldedAt = performance.now();
  }
}

/**
 * Waits until the plain files of `logs` are identical on all servers. Returns a message for each that still differs.
 */
export async function compareFiles(
  servers: readonly { readonly id: string; readonly dataDir: string }[],
  logs: readonly string[],
): Promise<string[]> {
  const deadline = performance.now() + FILES_TIMEOUT_MS;
  for (;;) {
    const problems = logs.flatMap((log) => {
      const [first, ...others] = servers.map(({ id, dataDir }) => ({
        id,
        bytes: readPlainFile(dataDir, log),
      }));
      const different = others.filter((other) => first !== undefined && !other.bytes.equals(first.bytes));
      return different.map(({ id }) => `the plain file ${log} is not the same on ${first?.id} and ${id}`);
    });
    if (problems.length === 0 || performance.now() > deadline) return problems;
    await sleep(100);
  }
}

/**
 * Returns the content of a log's plain file. It is empty if the file does not exist yet, since a server writes it
 * asynchronously.
 */
function readPlainFile(dataDir: string, log: string): Buffer {
  try {
    return readFileSync(join(dataDir, 'files', log));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Buffer.alloc(0);
    throw error;
  }
}
