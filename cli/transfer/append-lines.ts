/** Runs `bramble append` with `--lines`, `--text` or `--from-json`: passes the lines of stdin to the bulk writer. */

import { BrambleError } from '../../core/base/errors.ts';
import { COUNTER_MAX, RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { AppendAllOptions, Client } from '../../core/index.ts';
import { outageReporter, withClient } from '../../host/connection/client.ts';
import { checkedInput, isRegularFile } from '../../host/io/checked-input.ts';
import { interactiveStdin } from '../../host/io/input.ts';
import { readJsonLines } from '../../host/io/json-lines.ts';
import { type ByteInput, type Line, splitLines } from '../../host/io/lines.ts';
import { StoppablePipe } from '../../host/io/stoppable-pipe.ts';
import { readTextLines } from '../../host/io/text-lines.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import { type FenceArguments, idempotencyOptions, inheritTokens, withFence } from '../fence.ts';
import { AppendReport } from './append-report.ts';
import { RECORD_LINE_FORMAT } from './formats.ts';
import { LineSource, type ReadLines } from './line-source.ts';

export type LineFormat = 'lines' | 'text' | 'json';

/** After a signal, the command stores the lines of its pipe until no batch has been confirmed for this long. */
const STOP_STALL_MS = 3_000;

type Parser = (input: ByteInput, isCheck: boolean) => AsyncIterable<readonly Line<Uint8Array>[]>;

const PARSERS: Readonly<Record<LineFormat, Parser>> = {
  lines: (input) => splitLines(input, RECORD_BYTES_MAX),
  text: (input, isCheck) => readTextLines(input, RECORD_BYTES_MAX, { isCheck }),
  json: (input) => readJsonLines(input, RECORD_LINE_FORMAT),
};

export async function appendLines(
  context: Context,
  log: string,
  fence: FenceArguments | null,
  format: LineFormat,
): Promise<number> {
  const parse = PARSERS[format];
  const stdin = interactiveStdin(context);
  const isFile = isRegularFile(stdin);
  let total = 0;
  const input = await checkedInput(stdin, async function* (file) {
    for await (const lines of parse(file, true)) yield (total += lines.length);
  });
  const isTyped = 'isTTY' in stdin && stdin.isTTY === true;
  const report = new AppendReport(context, { log, total: isFile ? total : null, isTyped });
  // A file keeps its lines, so a signal ends its import at once.
  const pipe = isFile ? null : new StoppablePipe(input);
  const source = new LineSource(parse(pipe ?? input, false));
  async function* records(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const lines of source) for (const line of lines) yield report.take(line);
  }
  const interruption = new AbortController();
  const { signal } = interruption;
  const giveUp = (): void => interruption.abort();
  let stallTimer: NodeJS.Timeout | undefined;
  let appending: Promise<unknown> = Promise.resolve();
  const ended = Promise.withResolvers<unknown>();
  const append = async (client: Client): Promise<number> => {
    const call = client.appendAll(log, records(), {
      ...(await fenceOptions(context, client, { log, fence, isFile })),
      idempotencyKey: idempotencyOptions(context).idempotencyKey,
      signal,
      onBatch(batch) {
        stallTimer?.refresh();
        return report.confirm(batch);
      },
      onDoubt: (doubt) => report.doubt(doubt),
      onOutage: outageReporter(context),
    });
    ended.resolve((appending = call.catch((error: unknown) => error)));
    const result = await call;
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
  // never commit goes first: the servers check its token before its condition.
  const test = [
    { delete: '_bramble/token-test', ifRevision: COUNTER_MAX - 1 },
    { append: log, data: '\n' },
  ];
  return withFence(context, client, fence, async ({ token }) => {
    const write = () => client.write(test, { token });
    await outlastOutage(client.clock, write, { onOutage }).catch((error: unknown) => {
      if (isRefusal(error, 'token-not-current', 'token-is-shared', 'token-required')) throw error;
    });
    return { token };
  });
}
