// Encodes a Debian binary package (deb(5)) without dpkg-deb, so that any system can build it. The package is an ar
// archive of three members: debian-binary, control.tar.zst and data.tar.zst.
//
// The output is reproducible: entries are sorted, belong to root, and have a fixed timestamp.

import { constants, zstdCompressSync } from 'node:zlib';
import { type Entry, TIMESTAMP, tarArchive } from './tar.ts';

/** Adds the parent directories of all entries. */
export function encodeDeb(control: readonly Entry[], data: readonly Entry[]): Buffer {
  return Buffer.concat([
    Buffer.from('!<arch>\n'),
    arMember('debian-binary', Buffer.from('2.0\n')),
    arMember('control.tar.zst', compressedTar(control)),
    arMember('data.tar.zst', compressedTar(data)),
  ]);
}

/** The header has fixed-width text fields (ar(5)): name, time, owner, group, mode and size. Members are 2-byte aligned. */
function arMember(name: string, content: Buffer): Buffer {
  const fields = [
    name.padEnd(16),
    String(TIMESTAMP.getTime() / 1_000).padEnd(12),
    '0'.padEnd(6),
    '0'.padEnd(6),
    '100644'.padEnd(8),
    String(content.length).padEnd(10),
  ];
  return Buffer.concat([
    Buffer.from(`${fields.join('')}\`\n`),
    content,
    Buffer.alloc(content.length % 2, '\n'),
  ]);
}

function compressedTar(entries: readonly Entry[]): Buffer {
  const parents = entries.flatMap(({ path }) =>
    [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index + 1)),
  );
  const directories = [...new Set(['', ...parents])].map((path) => ({ path, mode: 0o755 }));
  const sorted = [...directories, ...entries].sort((a, b) => (a.path < b.path ? -1 : 1));
  const archive = tarArchive(
    sorted.map((entry) => ({ ...entry, path: `./${entry.path}`, ownerName: 'root' })),
  );
  // A Pi unpacks zstd in seconds. xz would take a minute to save a few megabytes.
  return zstdCompressSync(archive, { params: { [constants.ZSTD_c_checksumFlag]: 1 } });
}
