import test from 'ava';
import { decodeConfiguration, encodeConfiguration } from '#core/raft/configuration.ts';

const clusterName = 'pis';
const members = ['-', '0', 'n1'].map((node) => ({
  node,
  storageId: 'a'.repeat(32),
  address: '10.0.0.11:7700',
  voter: true,
}));

test('decodeConfiguration: a configuration without a version, as commit 7a42c9f wrote it, has version 1', (t) => {
  for (const count of [1, 2, 3]) {
    const configuration = { clusterId: 'b'.repeat(32), clusterName, members: members.slice(0, count) };
    for (const version of [1, 2, 3]) {
      const bytes = encodeConfiguration({ ...configuration, version });
      t.deepEqual(decodeConfiguration(bytes), { ok: true, value: { ...configuration, version } });
      // The version follows the format byte and two length-prefixed strings.
      const at = 1 + 1 + 32 + 1 + clusterName.length;
      const first = Uint8Array.from([...bytes.subarray(0, at), ...bytes.subarray(at + 1)]);
      t.deepEqual(decodeConfiguration(first), { ok: true, value: { ...configuration, version: 1 } });
    }
  }
});
