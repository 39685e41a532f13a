// Loaded before a program (node --require), takes from it what Windows lacks: /proc and /dev, users, file modes, and
// folders that can be opened.
'use strict';

const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');

Object.defineProperty(process, 'platform', { value: 'win32', enumerable: true, configurable: true });
for (const call of ['getuid', 'geteuid', 'getgid', 'getegid']) delete process[call];

const { lstatSync, openSync, open, readFileSync, statSync, fstatSync } = fs;
const { open: openLater } = fs.promises;

function problemOf(path) {
  if (/^\/(proc|dev|sys)(\/|$)/.test(String(path))) return 'ENOENT';
  return lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === true ? 'EPERM' : null;
}

function refuse(path) {
  const code = problemOf(path);
  if (code !== null)
    throw Object.assign(new Error(`${code}: open '${path}'`), { code, syscall: 'open', path });
}

fs.openSync = (path, ...rest) => {
  refuse(path);
  return openSync(path, ...rest);
};
fs.open = (path, ...rest) => {
  try {
    refuse(path);
  } catch (error) {
    return process.nextTick(rest.at(-1), error);
  }
  return open(path, ...rest);
};
fs.promises.open = async (path, ...rest) => {
  refuse(path);
  const file = await openLater(path, ...rest);
  const { stat } = file;
  file.stat = async (...options) => Object.assign(await stat.apply(file, options), { mode: 0o100666 });
  return file;
};
fs.readFileSync = (path, ...rest) => {
  if (typeof path === 'string') refuse(path);
  return readFileSync(path, ...rest);
};
fs.statSync = (path, ...rest) => {
  if (problemOf(path) === 'ENOENT')
    throw Object.assign(new Error(`ENOENT: stat '${path}'`), { code: 'ENOENT' });
  return statSync(path, ...rest);
};
fs.fstatSync = (...args) => fstatSync(...args);

syncBuiltinESMExports();
