/** Runs `bramble append` with `--lines`, `--text`, `--from-json` or `--time-field`: passes the lines of stdin to the bulk writer. */

import { BrambleError } from '../../core/base/errors.ts';
import { COUNTER_MAX, RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { AppendAllOptions, Client, NewRecord } from '../../core/index.ts';
import { outageReporter, withClient } from '../../host/connection/client.ts';
import { checkedInput, isRegularFile } from '../../host/io/checked-input.ts';
import { interactiveStdin } from '../../host/io/input.ts';
import { readJsonLines } from '../../host/io/json-lines.ts';
import { type ByteInput, splitLines } from '../../host/io/lines.ts';
import { notice } from '../../host/io/report.ts';
import { StoppablePipe } from '../../host/io/stoppable-pipe.ts';
import { readTextLines } from '../../host/io/text-lines.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { type FenceArguments, idempotencyOptions, inheritTokens, withFence } from '../fence.ts';
import { AppendReport } from './append-report.ts';
import { RECORD_LINE_FORMAT } from './formats.ts';
import { LineSource, type Lines, type ReadLines } from './line-source.ts';
import { readTimedLines, type TimeField } from './timed-lines.ts';

export type LineFormat = 'lines' | 'text' | 'json' | TimeField;

/** After a signal, the command stores the lines of its pipe until no batch has been confirmed for this long. */
const STOP_STALL_MS = 3_000;

/** Makes a transaction fail after the servers have checked its times and its fencing token. */
const NEVER_TRUE = { delete: '_bramble/token-test', ifRevision: COUNTER_MAX - 1 };

const TIMES_DROPPED_WARNING =
  'Cannot keep the records’ times below cluster version 7, so they get the time of their append. To keep them, run `bramble cluster-version raise` first.';

function parseLines(
  context: Context,
  format: LineFormat,
  input: ByteInput,
  isCheck: boolean,
): AsyncIterable<Lines> {
  if (format === 'lines') return splitLines(input, RECORD_BYTES_MAX);
  if (format === 'text') return readTextLines(input, RECORD_BYTES_MAX, { isCheck });
  if (format === 'json') return readJsonLines(input, RECORD_LINE_FORMAT);
  const warn = (message: string): void => {
    if (!isCheck) notice(context, message);
  };
  return readTimedLines(input, format, { isCheck, warn });
}

/** Checks a regular file. Returns the input again, with the file's number of records and its latest time. */
async function checkInput(context: Context, format: LineFormat, stdin: NodeJS.ReadableStream) {
  let total = 0;
  let latest = { line: 0, timeMs: 0 };
  const input = await checkedInput(stdin, async function* (file) {
    for await (const lines of parseLines(context, format, file, true)) {
      for (const { number, item } of lines)
        if ('data' in item && Number(item.time) > latest.timeMs)
          latest = { line: number, timeMs: Number(item.time) };
      yield (total += lines.length);
    }
  });
  return { input, total, latest };
}

function lateTimeError(line: number): CommandError {
  return wrongUsage(`stdin, line ${line}: the time is more than an hour ahead of the leader’s clock`);
}

/** Only the leader can judge a time. Asking it costs a write, so this machine's clock decides whether that is needed. */
async function checkLatestTime(
  client: Client,
  log: string,
  { line, timeMs }: { line: number; timeMs: number },
) {
  if (timeMs <= Date.now()) return;
  await client
    .write([NEVER_TRUE, { append: log, data: '\n', time: new Date(timeMs) }])
    .catch((error: unknown) => {
      if (isRefusal(error, 'bad-time')) throw lateTimeError(line);
    });
}

export async function appendLines(
  context: Context,
  log: string,
  fence: FenceArguments | null,
  format: LineFormat,
): Promise<number> {
  const stdin = interactiveStdin(context);
  const isFile = isRegularFile(stdin);
  const { input, total, latest } = await checkInput(context, format, stdin);
  const isTyped = 'isTTY' in stdin && stdin.isTTY === true;
  const report = new AppendReport(context, { log, total: isFile ? total : null, isTyped });
  // A file keeps its lines, so a signal ends its import at once.
  const pipe = isFile ? null : new StoppablePipe(input);
  const source = new LineSource(parseLines(context, format, pipe ?? input, false));
  async function* records(): AsyncGenerator<Uint8Array | NewRecord, void, undefined> {
    for await (const lines of source) for (const line of lines) yield report.take(line);
  }
  const interruption = new AbortController();
  const { signal } = interruption;
  const giveUp = (): void => interruption.abort();
  let stallTimer: NodeJS.Timeout | undefined;
  let appending: Promise<unknown> = Promise.resolve();
  const ended = Promise.withResolvers<unknown>();
  const append = async (client: Client): Promise<number> => {
    await checkLatestTime(client, log, latest);
    const call = client.appendAll(log, records(), {
      ...(await fenceOptions(context, client, { log, fence, isFile })),
      idempotencyKey: idempotencyOptions(context).idempotencyKey,
      signal,
      backdate: !isFile,
      onTimesDropped: format === 'json' ? () => context.output.message(TIMES_DROPPED_WARNING) : undefined,
      onBatch(batch) {
        stallTimer?.refresh();
        return report.confirm(batch);
      },
      onDoubt: (doubt) => report.doubt(doubt),
      onOutage: outageReporter(context),
    });
    ended.resolve((appending = call.catch((error: unknown) => error)));
    const result = await call.catch((error: unknown) => {
      throw isRefusal(error, 'bad-time') ? lateTimeError(report.nextLine) : error;
    });
    report.finish(result);
    return result.resent > 0 ? EXIT.unknown : EXIT.fine;
  };
  const onInterrupt = async (): Promise<void> => {
    let read: ReadLines | undefined;
    if (pipe !== null) {
      stallTimer = setTimeout(giveUp, STOP_STALL_MS);
      read = await source.drain(pipe, format === 'lines' ? [0x0a] : [0x0a, 0x0d]);
      const outcome = await Promise.race([ended.promise, untilAborted(signal)]);
      if (outcome instanceof BrambleError || (outcome instanceof CommandError && !pipe.isExhausted))
        context.output.message(outcome.message);
    }
    giveUp();
    await appending;
    report.stop(read);
  };
  // Keep appending even if the reader of the offsets has closed stdout.
  context.outliveStdout();
  try {
    const options = { endless: true, startWait: {}, onInterrupt, onSecondSignal: giveUp };
    return await withClient(context, append, options);
  } finally {
    report.stop();
  }
}

async function fenceOptions(
  context: Context,
  client: Client,
  {
    log,
    fence,
    isFile,
  }: { readonly log: string; readonly fence: FenceArguments | null; readonly isFile: boolean },
): Promise<AppendAllOptions> {
  const onOutage = outageReporter(context);
  const own = await outlastOutage(client.clock, () => inheritTokens(context, client, fence), { onOutage });
  if (own === null) return {};
  const { lock, token } = own;
  if (token === null) return { lock, lockPerBatch: !isFile };
  if (context.settings.source('token') !== 'environment') return { token: { lock, token } };
  // Only a write shows whether an inherited token applies, and stdin cannot be read twice. So a transaction that can
  // never commit goes first.
  const test = [NEVER_TRUE, { append: log, data: '\n' }];
  return withFence(context, client, fence, async ({ token }) => {
    const write = () => client.write(test, { token });
    await outlastOutage(client.clock, write, { onOutage }).catch((error: unknown) => {
      if (isRefusal(error, 'token-not-current', 'token-is-shared', 'token-required')) throw error;
    });
    return { token };
  });
}
