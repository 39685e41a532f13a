// Lints the shell scripts that keep an adopted unit within its lease, and so prevent two running copies.

import { spawnSync } from 'node:child_process';
import test from 'ava';
import { CHECK, FUSE } from '#service-manager/systemd/lease.ts';

for (const [name, input] of Object.entries({ check: CHECK, fuse: FUSE }))
  test(`the lease’s ${name} passes shellcheck`, (t) => {
    const { status, stdout, error } = spawnSync('shellcheck', ['--shell=sh', '-'], {
      input,
      encoding: 'utf8',
    });
    t.is(status, 0, error?.message ?? stdout);
  });
