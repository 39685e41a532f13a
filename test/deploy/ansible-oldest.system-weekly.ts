// Repeats CI's deployment test with the oldest supported ansible-core and Debian.

import process from 'node:process';

process.env.BRAMBLE_TEST_VERSIONS = 'oldest';
await import('./ansible-owner.system.ts');
