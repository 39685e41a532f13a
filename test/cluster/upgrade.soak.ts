// An upgrade from one cluster version to the next, and its rollback.

import test from 'ava';
import { upgrade } from './upgrade.ts';

test(
  'three servers: an upgrade can be rolled back until the cluster version is raised, and fails no request',
  upgrade,
);
