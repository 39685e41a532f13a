/**
 * Implements `bramble check`: streams a history file, checks it for linearizability, and prints a minimal
 * counterexample.
 */

import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename } from 'node:path';
import { JsonShapeError, parseJson } from '../core/base/json.ts';
import { CHECK_TIMEOUT_MS, HISTORY_LINE_CHARACTERS_MAX } from '../core/base/limits.ts';
import { nodeClock } from '../core/node/clock.ts';
import type { Context } from '../host/parsing/command.ts';
import { formatDuration } from '../host/parsing/durations.ts';
import { fromFolder } from '../host/parsing/paths.ts';
import { EXIT, wrongUsage } from '../host/process/exit.ts';
import {
  drawing,
  type History,
  HistoryError,
  HistoryReader,
  judge,
  timeline,
  type Verdict,
  verdictJson,
} from './index.ts';

const EXIT_CODES = { linearizable: EXIT.fine, 'not-linearizable': EXIT.no, unknown: EXIT.unknown } as const;

/** How long the check runs before it yields to the event loop, for Ctrl-C and the progress line. */
const YIELD_INTERVAL_MS = 50;
const CHUNK_BYTES = 1_048_576;

export async function check(context: Context): Promise<number> {
  const { positionals, folder, output, settings } = context;
  const name = positionals[0] as string;
  const history = await readFile(context, name);
  const timeoutMs = settings.number('timeout') ?? CHECK_TIMEOUT_MS;
  const verdict = await checkWithProgress(context, history, timeoutMs);
  const htmlFile = settings.text('html');
  if (htmlFile !== null) {
    const path = fromFolder(folder, htmlFile);
    try {
      await writeFile(path, drawing(verdict, name === '-' ? 'stdin' : basename(name)));
    } catch (error) {
      throw wrongUsage(`Cannot write ${path}: ${(error as Error).message}`);
    }
  }
  // If the consumer of stdout exits early (`| head`), the exit code must still report the verdict.
  if (verdict.verdict !== 'linearizable') context.outliveStdout();
  if (settings.switch('json')) await output.json(verdictJson(verdict));
  else await print(context, verdict, timeoutMs);
  if (history.unsettled > 0 && !settings.switch('json')) {
    const operations = history.unsettled === 1 ? 'operation' : 'operations';
    await output.line(
      `Not checked yet: ${history.unsettled} ${operations} at the end, because the history lacks concurrent operations that were still in flight.`,
    );
  }
  return EXIT_CODES[verdict.verdict];
}

async function readFile(context: Context, name: string): Promise<History> {
  const reader = new HistoryReader();
  const path = fromFolder(context.folder, name);
  const stream = name === '-' ? context.stdin() : createReadStream(path, { highWaterMark: CHUNK_BYTES });
  try {
    await readLines(stream as AsyncIterable<Buffer>, reader);
  } catch (error) {
    if (error instanceof HistoryError) throw wrongUsage(`Cannot check ${name}: ${error.message}`);
    const { code } = error as NodeJS.ErrnoException;
    if (code === undefined) throw error;
    if (code === 'ERR_ENCODING_INVALID_ENCODED_DATA')
      throw wrongUsage(`Cannot check ${name}: not valid UTF-8; save it as UTF-8`);
    throw wrongUsage(`Cannot read ${path}: ${(error as Error).message}`);
  }
  const history = reader.finish();
  const isEmpty = history.operations.length + history.lost.length + history.unsettled === 0;
  // An empty history proves nothing. It usually means a wrong file or a failed writer.
  if (isEmpty) throw wrongUsage(`Cannot check ${name}: it holds no operations`);
  return history;
}

/** Feeds lines to `reader` until it reaches its size limit. Rejects overlong lines to bound memory use. */
async function readLines(stream: AsyncIterable<Buffer>, reader: HistoryReader): Promise<void> {
  // TextDecoder strips the byte order mark that Windows editors add.
  const decoder = new TextDecoder('utf-8', { fatal: true });
  let partialLine = '';
  /** The first character of that line which is not blank. */
  let start = '';
  let lines = 0;
  for await (const part of stream) {
    const text = decoder.decode(part, { stream: true });
    const completeLines = text.split('\n');
    completeLines[0] = partialLine + completeLines[0];
    partialLine = completeLines.pop() as string;
    lines += completeLines.length;
    for (const line of completeLines) if (!reader.add(line)) return;
    if (completeLines.length > 0 || start === '')
      start = (completeLines.length > 0 ? partialLine : text).trimStart().slice(0, 1);
    // A long line that is no object need not be read to its end.
    if (start !== '' && start !== '{' && partialLine.length > CHUNK_BYTES) reader.add(partialLine);
    if (partialLine.length > HISTORY_LINE_CHARACTERS_MAX) {
      throw new HistoryError(
        lines + 1,
        `is longer than ${HISTORY_LINE_CHARACTERS_MAX} characters: is this a history?`,
      );
    }
  }
  if (partialLine === '') return;
  try {
    parseJson(partialLine);
  } catch (error) {
    if (error instanceof JsonShapeError) return void reader.add(partialLine);
    // This history records its in-flight operations, so it is consistent without the partial last line.
    if (reader.recordsInFlight) return;
    throw new HistoryError(
      lines + 1,
      'is incomplete. Is the history still being written? Stop the writer first: missing operations would look like a violation',
    );
  }
  reader.add(partialLine);
}

async function checkWithProgress(context: Context, history: History, timeoutMs: number): Promise<Verdict> {
  const { output } = context;
  const steps = judge(history, { clock: nodeClock, timeoutMs });
  const startedAt = nodeClock.now();
  let yieldedAt = startedAt;
  for (let step = steps.next(); ; step = steps.next()) {
    if (step.done === true) {
      output.progress('');
      return step.value;
    }
    const now = nodeClock.now();
    if (now - yieldedAt < YIELD_INTERVAL_MS) continue;
    output.progress(
      `Checking ${history.operations.length} operations … ${Math.round((now - startedAt) / 1_000)} s`,
    );
    await new Promise<void>((resolve) => nodeClock.soon(resolve));
    yieldedAt = nodeClock.now();
  }
}

async function print({ output }: Context, verdict: Verdict, timeoutMs: number): Promise<void> {
  const { operations, partition, why, finding, partitions } = verdict;
  switch (verdict.verdict) {
    case 'linearizable':
      await output.line(
        `${output.colour('green', 'linearizable')}: ${operations} operations in ${partitions} ${partitions === 1 ? 'partition' : 'partitions'}`,
      );
      return;
    case 'unknown':
      await output.line(`${output.colour('yellow', 'unknown')}: could not check ${partition}`);
      for (const sentence of why) await output.line(sentence);
      await output.line(
        `No violation was found among ${operations} operations within --timeout ${formatDuration(timeoutMs)}.`,
      );
      return;
    case 'not-linearizable': {
      await output.line(`${output.colour('red', 'not linearizable')}: ${partition}\n`);
      for (const sentence of why) await output.line(sentence);
      if (finding === null) return;
      const bold = (text: string): string => output.colour('bold', text);
      const count = finding.operations.length + finding.lost.length;
      const subject = count === 1 ? 'This one' : `These ${count}`;
      const predicate = count === 1 ? 'cannot be linearized' : 'cannot be linearized together';
      await output.line(`\n${subject} of ${operations} operations ${predicate}:\n`);
      for (const line of timeline(finding, bold)) await output.line(line);
    }
  }
}
