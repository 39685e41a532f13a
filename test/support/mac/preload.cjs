// Loaded before a program (node --require), makes it see what it would on a Mac: the platform's name, no /proc, and of
// the loopback addresses 127.0.0.1 and ::1 alone.
'use strict';

const dgram = require('node:dgram');
const fs = require('node:fs');
const { syncBuiltinESMExports } = require('node:module');
const net = require('node:net');

require('./descriptors.cjs');

Object.defineProperty(process, 'platform', { value: 'darwin', enumerable: true, configurable: true });

const isHidden = (path) => /^\/proc(\/|$)/.test(String(path));

function missing(call, path) {
  return Object.assign(new Error(`ENOENT: no such file or directory, ${call} '${path}'`), {
    code: 'ENOENT',
    errno: -2,
    syscall: call,
    path,
  });
}

const CALLS = [
  'access',
  'lstat',
  'mkdir',
  'open',
  'opendir',
  'readFile',
  'readdir',
  'readlink',
  'realpath',
  'stat',
];
for (const call of CALLS) {
  const { [call]: later, [`${call}Sync`]: now } = fs;
  const { [call]: promised } = fs.promises;
  fs[call] = Object.assign((path, ...rest) => {
    if (!isHidden(path)) return later(path, ...rest);
    process.nextTick(rest.at(-1), missing(call, path));
  }, later);
  fs[`${call}Sync`] = Object.assign((path, ...rest) => {
    if (!isHidden(path)) return now(path, ...rest);
    if (rest[0]?.throwIfNoEntry === false) return undefined;
    throw missing(call, path);
  }, now);
  fs.promises[call] = async (path, ...rest) => {
    if (isHidden(path)) throw missing(call, path);
    return promised(path, ...rest);
  };
}
const { existsSync } = fs;
fs.existsSync = (path) => !isHidden(path) && existsSync(path);

const isAbsent = (address) => /^127\./.test(address ?? '') && address !== '127.0.0.1';
const notHere = (address) =>
  Object.assign(new Error(`bind EADDRNOTAVAIL ${address}`), {
    code: 'EADDRNOTAVAIL',
    syscall: 'bind',
    address,
  });

const { bind } = dgram.Socket.prototype;
dgram.Socket.prototype.bind = function bindOnMac(...args) {
  const address = typeof args[0] === 'object' && args[0] !== null ? args[0].address : args[1];
  if (!isAbsent(address)) return bind.apply(this, args);
  process.nextTick(() => this.emit('error', notHere(address)));
  return this;
};
// Linux reports twice the size that it granted, and XNU the size itself (sbreserve).
for (const call of ['getRecvBufferSize', 'getSendBufferSize']) {
  const { [call]: doubled } = dgram.Socket.prototype;
  dgram.Socket.prototype[call] = function sizeOnMac() {
    return doubled.call(this) / 2;
  };
}
const { listen } = net.Server.prototype;
net.Server.prototype.listen = function listenOnMac(...args) {
  const address = typeof args[0] === 'object' && args[0] !== null ? args[0].host : args[1];
  if (!isAbsent(address)) return listen.apply(this, args);
  process.nextTick(() => this.emit('error', notHere(address)));
  return this;
};

syncBuiltinESMExports();
