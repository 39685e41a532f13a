/**
 * Reads the last save of a service's folder from a server's data directory, while that server may be running.
 *
 * Invariants:
 * - The directory is neither locked nor changed. A read that the server disturbs fails a checksum, and is repeated.
 * - A save counts even if the server does not know that it has committed, since the holder's files were so.
 */

import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { logName } from '../../service-manager/folder/format.ts';
import type { StoredSave } from '../../service-manager/folder/newest-files.ts';
import { type Logs, replay } from '../../service-manager/folder/replay.ts';
import { NoSaveError } from '../../service-manager/folder/sources.ts';
import { parseStop } from '../../service-manager/records/by-hand.ts';
import { headKey } from '../../service-manager/records/folders.ts';
import { recordKey } from '../../service-manager/records/life-cycles.ts';
import { readAllRecords, readDataDirectory, replayLog } from './backup-directory.ts';
import { decodeHead } from './backup-saves.ts';
import { WalRecords } from './wal-records.ts';

const ATTEMPTS_MAX = 3;

/** `stoppedOn` is the node on which the owner has stopped the service. */
type OpenSave = StoredSave & { readonly stoppedOn: string | null; close(): Promise<void> };

export async function findSaveOnServer(directory: string, name: string): Promise<OpenSave> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await openSave(directory, name);
    } catch (error) {
      if (error instanceof NoSaveError || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

async function openSave(directory: string, name: string): Promise<OpenSave> {
  // Damage to other logs does not matter, and a replay verifies this one.
  const contents = await readDataDirectory(directory, { logsMax: 0 });
  // /tmp may be in memory.
  const walRecords = new WalRecords(join(existsSync('/var/tmp') ? '/var/tmp' : tmpdir(), 'bramble-rescue'));
  const close = async (): Promise<void> => {
    await walRecords.close();
    await contents.handles.close();
  };
  try {
    const { machine, configuration } = await replayLog(contents, walRecords);
    const entry = machine.kv.get(headKey(name));
    if (entry === null) throw new NoSaveError(name);
    const head = decodeHead(entry);
    const log = machine.log(logName(name, head.side));
    const logs: Logs = {
      async *tail(_, { from }) {
        if (log === null || from < log.start) return;
        let offset = from;
        for await (const { data } of readAllRecords([{ ...log, start: from }], contents, walRecords))
          yield { offset: offset++, data };
      },
    };
    const { signal } = new AbortController();
    const read: StoredSave['read'] = (sink) => replay(logs, name, head, { sink, signal });
    const stoppedOn = parseStop(machine.kv.get(recordKey(name, 'stop')))?.node ?? null;
    return {
      origin: 'server',
      path: directory,
      clusterId: configuration.clusterId,
      head,
      read,
      stoppedOn,
      close,
    };
  } catch (error) {
    await close();
    throw error;
  }
}
