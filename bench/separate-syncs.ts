// Loaded into a server with Node's `--import`. Replaces each O_DSYNC write with a plain write and an fdatasync, which
// strace can delay. Nothing else changes.

import fs from 'node:fs';

type Done = (error: Error | null, ...values: unknown[]) => void;

const { O_DSYNC } = fs.constants;
const { open, write, close } = fs;
const dsyncDescriptors = new Set<number>();

Object.assign(fs, {
  open(path: string, flags: string | number, mode: number | undefined, done: Done): void {
    const isSynced = typeof flags === 'number' && (flags & O_DSYNC) === O_DSYNC;
    open(path, isSynced ? flags & ~O_DSYNC : flags, mode, (error, descriptor) => {
      if (error === null && isSynced) dsyncDescriptors.add(descriptor);
      done(error, descriptor);
    });
  },
  write(descriptor: number, ...rest: unknown[]): void {
    const done = rest.pop() as Done;
    const syncThenDone: Done = (error, ...values) => {
      if (error !== null) done(error);
      else fs.fdatasync(descriptor, (failure) => done(failure, ...values));
    };
    Reflect.apply(write, fs, [descriptor, ...rest, dsyncDescriptors.has(descriptor) ? syncThenDone : done]);
  },
  close(descriptor: number, done: Done): void {
    dsyncDescriptors.delete(descriptor);
    close(descriptor, done);
  },
});
