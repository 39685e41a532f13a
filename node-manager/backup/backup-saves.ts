/** Reads the save of a service's folder from a backup file. It needs no cluster. */

import { DamageError } from '../../service-manager/folder/format.ts';
import { type Logs, replay } from '../../service-manager/folder/replay.ts';
import { NoSaveError, type Source } from '../../service-manager/folder/sources.ts';
import { headKey, parseHead } from '../../service-manager/status/folders.ts';
import { BackupReader } from './backup-file.ts';
import { readState } from './restore.ts';

/** `readFormerNames` is called only if the backup lacks `service`, but has another folder. */
export function saveInBackup(
  path: string,
  service: string,
  readFormerNames: () => Promise<readonly string[]> = async () => [],
): Source {
  return async (sink) => {
    const file = await BackupReader.open(path);
    try {
      const { payload, image } = await file.decodeBlock(readState);
      const prefix = headKey('');
      const names = image.entries.flatMap(({ key }) =>
        key.startsWith(prefix) ? key.slice(prefix.length) : [],
      );
      const formerNames = names.length === 0 || names.includes(service) ? [] : await readFormerNames();
      const name = formerNames.find((former) => names.includes(former)) ?? service;
      const others =
        names.length === 0
          ? ''
          : `, which has those of ${names.map((each) => JSON.stringify(each)).join(', ')}`;
      const entry = image.entries.find(({ key }) => key === headKey(name));
      if (entry === undefined) throw new NoSaveError(name, ` in ${path}${others}`);
      const head = parseHead({ value: Buffer.from(entry.value).toString() });
      if (head === null)
        throw new DamageError(`the key ${entry.key} has a value that this release does not write`);
      const logs: Logs = {
        async *tail(wanted, { from }) {
          for (const log of payload.logs) {
            for (let offset = log.start; offset < log.count; offset++) {
              const data = await file.block();
              if (log.name === wanted && offset >= from) yield { offset, data };
            }
          }
        },
      };
      const { entries } = await replay(logs, name, head, { sink, signal: new AbortController().signal });
      return { entries, savedAt: head.savedAt };
    } finally {
      await file.close();
    }
  };
}
