// Repeats the test of an owner's settings with the oldest supported ansible-core and Debian.

import process from 'node:process';

process.env.BRAMBLE_TEST_VERSIONS = 'oldest';
await import('./ansible-owner.system-soak.ts');
