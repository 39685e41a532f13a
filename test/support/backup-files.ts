// Backup files without records, for tests that concern only the cluster that they come from.

import { encodeConfiguration } from '#core/raft/configuration.ts';
import { encodeSnapshotPayload } from '#core/wire/peer-codec.ts';
import { writeBackup } from '#node-manager/backup/backup-file.ts';

/** `cluster` is one hexadecimal digit, which the id repeats. Resolves as `writeBackup` does. */
export function writeBackupOf(
  path: string,
  cluster: string,
  index = 300,
  term = 200,
): Promise<string | null> {
  const members = [1, 2, 3].map((n) => ({
    node: `n${n}`,
    storageId: String(n).repeat(32),
    address: `127.0.0.1:770${n}`,
    voter: true,
  }));
  const clusterId = cluster.repeat(32);
  const configuration = encodeConfiguration({ clusterId, clusterName: 'c', version: 5, members });
  const payload = { index, term, configuration, machine: new Uint8Array(2_048), logs: [] };
  return writeBackup(path, (block) => block(encodeSnapshotPayload(payload)));
}
