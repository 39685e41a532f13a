// The SQLite writer of the takeover test in a Docker container, with its folder as a bind mount.

import { defineContainerTest } from './folders/takeovers.ts';

defineContainerTest(100);
