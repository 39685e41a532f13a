// The SQLite writer of the takeover test in a Docker container, with its folder as a bind mount.

import { isSearch } from '../support/scale.ts';
import { defineContainerTest } from './folders/takeovers.ts';

defineContainerTest(isSearch ? 100 : 10);
