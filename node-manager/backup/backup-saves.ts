/** Reads the save of a service's folder from a backup file. It needs no cluster. */

import { decodeConfiguration } from '../../core/raft/configuration.ts';
import { DamageError } from '../../service-manager/folder/format.ts';
import type { StoredSave } from '../../service-manager/folder/newest-files.ts';
import { type Logs, replay } from '../../service-manager/folder/replay.ts';
import { NoSaveError, type Source } from '../../service-manager/folder/sources.ts';
import { type Head, headKey, parseHead } from '../../service-manager/records/folders.ts';
import { BackupReader } from './backup-file.ts';
import { readState } from './restore.ts';

export function decodeHead({ key, value }: { readonly key: string; readonly value: string }): Head {
  const head = parseHead({ value });
  if (head === null) throw new DamageError(`the key ${key} has a value that this release does not write`);
  return head;
}

type ReadFormerNames = () => Promise<readonly string[]>;

/** `use` may read the save once. `readFormerNames` is called only if the backup lacks `service`, but has another folder. */
async function withSave<T>(
  path: string,
  service: string,
  use: (save: StoredSave) => Promise<T>,
  readFormerNames: ReadFormerNames = async () => [],
): Promise<T> {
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
    const head = decodeHead(entry);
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
    const configuration = decodeConfiguration(payload.configuration);
    return await use({
      origin: 'backup',
      path,
      clusterId: configuration.ok ? configuration.value.clusterId : '',
      head,
      read: (sink) => replay(logs, name, head, { sink, signal: new AbortController().signal }),
    });
  } finally {
    await file.close();
  }
}

export function saveInBackup(path: string, service: string, readFormerNames?: ReadFormerNames): Source {
  return (sink) =>
    withSave(
      path,
      service,
      async ({ head, read }) => ({ entries: (await read(sink)).entries, savedAt: head.savedAt }),
      readFormerNames,
    );
}

/** Reads only the head. Each call of the result's `read` opens the file again. */
export async function findSaveInBackup(path: string, service: string): Promise<StoredSave> {
  const { origin, clusterId, head } = await withSave(path, service, async (save) => save);
  return { origin, path, clusterId, head, read: (sink) => withSave(path, service, ({ read }) => read(sink)) };
}
