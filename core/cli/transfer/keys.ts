/** Runs the commands that handle many keys: `kv export`, `kv import` and `kv delete --prefix`. */

import { createReadStream, existsSync, statSync } from 'node:fs';
import { escapeControls } from '../../base/printable.ts';
import { withClient } from '../client.ts';
import { interactiveStdin } from '../io/input.ts';
import { readJsonLines } from '../io/json-lines.ts';
import { confirm, notice } from '../io/report.ts';
import { readFence } from '../lock/fence.ts';
import type { Context } from '../parsing/command.ts';
import { fromFolder } from '../parsing/paths.ts';
import { EXIT, wrongUsage } from '../process/exit.ts';
import { withBulkWriter } from './bulk-writer.ts';
import { keyLines } from './formats.ts';

/** Turns off the generic progress line of `withClient`, because these commands show their own. */
const OWN_PROGRESS = { endless: true };

const keys = (count: number): string => (count === 1 ? '1 key' : `${count} keys`);

export function exportKeys(context: Context, prefix: string): Promise<number> {
  const { output, settings } = context;
  return withClient(
    context,
    async (client) => {
      let [count, omitted] = [0, 0];
      let lastKey = '';
      output.progress('Exporting');
      try {
        for await (const page of client.kv.scan(prefix)) {
          const lines: string[] = [];
          for (const { key, value, ttlMs, bound } of page) {
            const mayCorrect = key <= lastKey;
            if (!mayCorrect) lastKey = key;
            // An ephemeral key is tied to a lock, which the importing client would not hold, so it is not exported.
            if (bound && !mayCorrect) omitted += 1;
            else
              lines.push(`${escapeControls(JSON.stringify({ key, value: bound ? null : value, ttlMs }))}\n`);
          }
          await output.write(lines.join(''));
          count += lines.length;
          output.progress(`Exported ${keys(count)}`);
        }
      } catch (error) {
        if (count > 0) output.message(`The export is incomplete after ${keys(count)}; run it again.`);
        throw error;
      }
      const omission =
        omitted === 0 ? '' : `, and omitted ${omitted} ephemeral ${omitted === 1 ? 'key' : 'keys'}`;
      if (!settings.switch('json')) notice(context, `Exported ${keys(count)}${omission}.`);
      return EXIT.fine;
    },
    OWN_PROGRESS,
  );
}

/** Reads stdin if `file` is `-`. */
export async function importKeys(context: Context, file: string): Promise<number> {
  const { output } = context;
  const fence = readFence(context);
  const path = file === '-' ? null : fromFolder(context.folder, file);
  const format = keyLines(path === null ? 'stdin' : file);
  const read = () =>
    readJsonLines(path === null ? interactiveStdin(context) : createReadStream(path), format);
  // A regular file can be read twice, so validate all of it before writing anything.
  let total: number | null = null;
  if (path !== null && (!existsSync(path) || statSync(path).isFile())) {
    total = 0;
    for await (const lines of read()) total += lines.length;
  }
  const ofTotal = total === null ? '' : ` of ${total}`;
  return withClient(
    context,
    (client) =>
      withBulkWriter(context, client, fence, async (writer) => {
        const showProgress = (): void => output.progress(`Imported ${writer.applied}${ofTotal} keys`);
        try {
          for await (const lines of read())
            await writer.write(
              lines.map(({ item }) => item),
              showProgress,
            );
        } catch (error) {
          if (writer.applied > 0)
            output.message(`The import stopped after ${keys(writer.applied)}; it is safe to run it again.`);
          throw error;
        }
        await confirm(context, { imported: writer.applied }, `Imported ${keys(writer.applied)}.`);
        return EXIT.fine;
      }),
    OWN_PROGRESS,
  );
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
    withBulkWriter(context, client, fence, async (writer) => {
      // List first: deleting during the scan could compact the history that the scan depends on.
      const found = new Set<string>();
      for await (const page of client.kv.scan(prefix)) {
        for (const { key, value } of page) {
          if (value === null) found.delete(key);
          else found.add(key);
        }
      }
      const writes = Array.from(found, (key) => ({ delete: key }));
      try {
        await writer.write(writes, () => output.progress(`Deleted ${writer.applied} of ${keys(found.size)}`));
      } catch (error) {
        if (writer.applied > 0) output.message(`Stopped after ${writer.applied} of ${keys(found.size)}.`);
        throw error;
      }
      const deleted = writer.applied - writer.absent;
      await confirm(context, { prefix, deleted }, `Deleted ${keys(deleted)}.`);
      return EXIT.fine;
    }),
  );
}
