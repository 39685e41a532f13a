// Makes a Node process behave as on a busy machine: it begins late, it stands still now and then, and some of its calls
// of the file system wait while later ones go ahead. None of this takes processor time.
'use strict';

const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

const STALL_MS_MAX = Number(process.env.BRAMBLE_TEST_STALL_MS ?? 300);
const LATE_CALLS = 1 / 100;
/** The write-ahead log syncs within `write`, so that call waits whenever another process keeps the disk busy. */
const LATE_WRITES = 1 / 4;

const stallMs = () => STALL_MS_MAX * Math.random();

const standStill = (ms) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);

function stallNowAndThen() {
  const timer = setTimeout(
    () => {
      standStill(stallMs());
      stallNowAndThen();
    },
    Math.random() * STALL_MS_MAX * 2,
  );
  timer.unref();
}

function sometimesLate(owner, name, share = LATE_CALLS) {
  const call = owner[name];
  const late = (...args) => {
    if (Math.random() >= share) return call(...args);
    return new Promise((resolve) => setTimeout(resolve, stallMs())).then(() => call(...args));
  };
  // The symbols tell `promisify` what the call returns.
  for (const symbol of Object.getOwnPropertySymbols(call)) late[symbol] = call[symbol];
  owner[name] = late;
}

sometimesLate(fs, 'write', LATE_WRITES);
for (const name of ['open', 'close', 'read', 'fsync', 'fdatasync', 'ftruncate']) sometimesLate(fs, name);
for (const name of ['link', 'lstat', 'mkdir', 'readdir', 'rename', 'stat', 'unlink', 'writeFile'])
  sometimesLate(fs.promises, name);
syncBuiltinESMExports();

standStill(stallMs());
stallNowAndThen();
