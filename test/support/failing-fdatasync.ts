// Preloaded into a real server (NODE_OPTIONS=--import=…). Once the file named by TEST_FAIL_FDATASYNC exists, every
// fdatasync fails as on a dying SD card, and so does every write, since it may use O_DSYNC.

import fs from 'node:fs';

const marker = process.env.TEST_FAIL_FDATASYNC as string;
type Done = (error: NodeJS.ErrnoException | null) => void;

/** Wraps a function so that it fails once the disk has failed. The function's last argument is its callback. */
function dying<Arguments extends unknown[]>(name: string, real: (...given: Arguments) => void) {
  return (...given: Arguments): void => {
    if (!fs.existsSync(marker)) return real(...given);
    const done = given.at(-1) as Done;
    setImmediate(() => done(Object.assign(new Error(`EIO: i/o error, ${name}`), { code: 'EIO' })));
  };
}

Object.assign(fs, { fdatasync: dying('fdatasync', fs.fdatasync), write: dying('write', fs.write) });
