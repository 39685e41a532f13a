/** Runs the commands that handle many keys: `kv export`, `kv import` and `kv delete --prefix`. */

import { createReadStream, existsSync, statSync } from 'node:fs';
import { escapeControls } from '../../core/base/printable.ts';
import type { ScannedKey } from '../../core/client/data/listing.ts';
import { INTERNAL_PREFIX } from '../../core/client/recipes/layout.ts';
import { withClient } from '../../host/connection/client.ts';
import { checkedInput } from '../../host/io/checked-input.ts';
import { interactiveStdin } from '../../host/io/input.ts';
import { readJsonLines } from '../../host/io/json-lines.ts';
import { confirm, notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { EXIT, wrongUsage } from '../../host/process/exit.ts';
import { readFence } from '../fence.ts';
import { keyLineFormat } from './formats.ts';
import { withKeyWriter } from './key-writer.ts';

/** Turns off the generic progress line of `withClient`, because these commands show their own. */
const NO_WAITING_MESSAGE = { endless: true };
const SKIPPED_KEYS_SHOWN_MAX = 10;

const formatKeyCount = (count: number): string => (count === 1 ? '1 key' : `${count} keys`);

export function exportKeys(context: Context, prefix: string): Promise<number> {
  return withClient(context, (client) => printKeys(context, client.kv.scan(prefix)), NO_WAITING_MESSAGE);
}

export async function printKeys(
  context: Context,
  pages: AsyncIterable<readonly ScannedKey[]>,
): Promise<number> {
  const { output, settings } = context;
  let [count, omittedCount] = [0, 0];
  let lastKey = '';
  output.progress('Exporting');
  try {
    for await (const page of pages) {
      const lines: string[] = [];
      for (const { key, value, ttlMs, bound } of page) {
        const isCorrection = key <= lastKey;
        if (!isCorrection) lastKey = key;
        // An ephemeral key is tied to a lock, which the importing client would not hold, so it is not exported.
        if (bound && !isCorrection) omittedCount += 1;
        else lines.push(`${escapeControls(JSON.stringify({ key, value: bound ? null : value, ttlMs }))}\n`);
      }
      await output.write(lines.join(''));
      count += lines.length;
      output.progress(`Exported ${formatKeyCount(count)}`);
    }
  } catch (error) {
    if (count > 0) output.message(`The export is incomplete after ${formatKeyCount(count)}; run it again.`);
    throw error;
  }
  const omission =
    omittedCount === 0
      ? ''
      : `, and omitted ${omittedCount} ephemeral ${omittedCount === 1 ? 'key' : 'keys'}`;
  if (!settings.switch('json')) notice(context, `Exported ${formatKeyCount(count)}${omission}.`);
  return EXIT.fine;
}

/** Reads stdin if `file` is `-`. */
export async function importKeys(context: Context, file: string): Promise<number> {
  const { output } = context;
  const fence = readFence(context);
  const path = file === '-' ? null : fromFolder(context.folder, file);
  const format = keyLineFormat(path === null ? 'stdin' : file);
  const parse = (stream: NodeJS.ReadableStream) => readJsonLines(stream, format);
  const source = path ?? (await checkedInput(interactiveStdin(context), parse));
  const read = () => parse(typeof source === 'string' ? createReadStream(source) : source);
  // A regular file can be read twice, so validate all of it before writing anything.
  let total: number | null = null;
  if (path !== null && (!existsSync(path) || statSync(path).isFile())) {
    total = 0;
    for await (const lines of read()) total += lines.length;
  }
  const totalSuffix = total === null ? '' : ` of ${total}`;
  let reportStop = (): void => {};
  return withClient(
    context,
    (client) =>
      withKeyWriter(context, client, fence, async (writer) => {
        reportStop = () => {
          reportStop = () => {};
          if (writer.appliedCount > 0)
            output.message(
              `The import stopped after ${formatKeyCount(writer.appliedCount)}; it is safe to run it again.`,
            );
        };
        const showProgress = (): void =>
          output.progress(`Imported ${writer.appliedCount}${totalSuffix} keys`);
        try {
          for await (const lines of read()) {
            const writes = lines.map(({ item }) => item);
            if (context.settings.switch('overwrite-internal')) await writer.write(writes, showProgress);
            else await writer.writeProtecting(INTERNAL_PREFIX, writes, showProgress);
          }
        } catch (error) {
          reportStop();
          throw error;
        }
        const skipped = [...writer.skippedKeys];
        if (skipped.length > 0) output.message(skipNotice(skipped));
        await confirm(
          context,
          { imported: writer.appliedCount, ...(skipped.length > 0 ? { skipped } : {}) },
          `Imported ${formatKeyCount(writer.appliedCount)}.`,
        );
        return EXIT.fine;
      }),
    { ...NO_WAITING_MESSAGE, onInterrupt: () => reportStop() },
  );
}

function skipNotice(keys: readonly string[]): string {
  const shown = keys.slice(0, SKIPPED_KEYS_SHOWN_MAX);
  const rest = keys.length > shown.length ? ` and ${keys.length - shown.length} more` : '';
  return `Skipped ${formatKeyCount(keys.length)} with existing recipe state: ${escapeControls(shown.join(', '))}${rest}. Pass --overwrite-internal to replace that state.`;
}

export function deleteKeys(context: Context, prefix: string): Promise<number> {
  const { output, settings } = context;
  for (const flag of ['if-revision', 'idempotency-key']) {
    if (settings.source(flag) !== null)
      throw wrongUsage(`bramble kv delete: --prefix and --${flag} are mutually exclusive`);
  }
  // An unset shell variable must not empty the store.
  if (prefix === '' && !settings.switch('force'))
    throw wrongUsage('bramble kv delete: an empty prefix matches every key; pass --force to confirm');
  const fence = readFence(context);
  return withClient(context, (client) =>
    withKeyWriter(context, client, fence, async (writer) => {
      // List first: deleting during the scan could compact the history that the scan depends on.
      const matchingKeys = new Set<string>();
      for await (const page of client.kv.scan(prefix)) {
        for (const { key, value } of page) {
          if (value === null) matchingKeys.delete(key);
          else matchingKeys.add(key);
        }
      }
      const writes = Array.from(matchingKeys, (key) => ({ delete: key }));
      try {
        await writer.write(writes, () =>
          output.progress(`Deleted ${writer.appliedCount} of ${formatKeyCount(matchingKeys.size)}`),
        );
      } catch (error) {
        if (writer.appliedCount > 0)
          output.message(`Stopped after ${writer.appliedCount} of ${formatKeyCount(matchingKeys.size)}.`);
        throw error;
      }
      const deleted = writer.appliedCount - writer.absentCount;
      await confirm(context, { prefix, deleted }, `Deleted ${formatKeyCount(deleted)}.`);
      return EXIT.fine;
    }),
  );
}
