/** Observes what a server sends to other servers and what it writes to its disk, without changing either. */

import type { RaftMessage } from '../../core/raft/messages.ts';
import type { Storage } from '../../core/storage/interface.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { MESSAGE_FAMILIES } from '../../core/wire/client-codec.ts';
import { decodeRaftMessage } from '../../core/wire/raft-codec.ts';
import type { Invariants } from '../checks/invariants.ts';

/**
 * Reports the server's recovered state, writes and fsyncs to the invariant checker. Calls `onSnapshotSave` when the
 * server starts saving a snapshot.
 */
export function watchDisk(
  node: string,
  storage: Storage,
  invariants: Invariants,
  onSnapshotSave: () => void,
): void {
  const { storageId } = storage.recovered;
  invariants.recovered(node, storage.recovered);
  const write = storage.write.bind(storage);
  const onDurable = storage.onDurable.bind(storage);
  const saveSnapshot = storage.saveSnapshot.bind(storage);
  storage.write = (change) => {
    const number = write(change);
    invariants.wrote(storageId, number, change);
    return number;
  };
  storage.onDurable = (listener) =>
    onDurable((durable) => {
      invariants.synced(storageId, durable.write);
      listener(durable);
    });
  storage.saveSnapshot = async (snapshot) => {
    const saving = saveSnapshot(snapshot);
    onSnapshotSave();
    const saved = await saving;
    if (saved) invariants.saved(storageId, snapshot);
    return saved;
  };
}

/** Calls `observe` with each Raft message before the endpoint sends it. */
export function watchEndpoint(endpoint: Endpoint, observe: (message: RaftMessage) => void): void {
  const inspect = (message: Uint8Array): void => {
    if (message[0] !== MESSAGE_FAMILIES.raft) return;
    const decoded = decodeRaftMessage(message);
    if (decoded.ok) observe(decoded.value);
  };
  const send = endpoint.send.bind(endpoint);
  const reply = endpoint.reply.bind(endpoint);
  endpoint.send = (to, message, onOver) => {
    inspect(message);
    return send(to, message, onOver);
  };
  endpoint.reply = (to, message) => {
    inspect(message);
    return reply(to, message);
  };
}
