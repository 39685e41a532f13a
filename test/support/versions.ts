// The ends of the version ranges that docs/install.md supports. Tests use the newest versions, unless
// BRAMBLE_TEST_VERSIONS is `oldest`.

import process from 'node:process';

export type End = 'oldest' | 'newest';

export const DEFAULT_END: End = process.env.BRAMBLE_TEST_VERSIONS === 'oldest' ? 'oldest' : 'newest';

export const DEBIAN = {
  oldest: { version: '12', suite: 'bookworm' },
  newest: { version: '13', suite: 'trixie' },
} as const;
