// Makes descriptors behave as the sources of XNU and libuv say. An epoll or eventfd descriptor stands in for a kqueue.
'use strict';

const { ChildProcess, spawnSync } = require('node:child_process');
const fs = require('node:fs');
const { constants } = require('node:os');

// The preload hides /proc later.
const { closeSync, fstatSync, open, openSync, readdirSync, readlinkSync } = fs;
const O_EXLOCK = 0x20;

function target(fd) {
  try {
    return readlinkSync(`/proc/self/fd/${fd}`);
  } catch {
    return '';
  }
}

const isQueue = (fd) => typeof fd === 'number' && target(fd).startsWith('anon_inode:');
const systemError = (code, syscall) =>
  Object.assign(new Error(`${syscall} ${code}`), { code, syscall, errno: -constants.errno[code] });

fs.fstatSync = (fd, options) => {
  const stats = fstatSync(fd, options);
  if (options?.bigint) return stats;
  // kqueue_stat reports a FIFO, and leaves the other fields 0.
  if (isQueue(fd))
    Object.assign(stats, {
      mode: fs.constants.S_IFIFO,
      ino: 0,
      nlink: 0,
      atimeMs: 0,
      mtimeMs: 0,
      ctimeMs: 0,
    });
  // pipe_stat gives each end its own inode.
  else if (target(fd).startsWith('pipe:')) Object.assign(stats, { ino: stats.ino * 1_024 + fd, nlink: 0 });
  return stats;
};

// Node on Linux leaves these open in every child. On macOS, POSIX_SPAWN_CLOEXEC_DEFAULT closes them.
const openAtStart = readdirSync('/proc/self/fd').map(Number);
const leaked = openAtStart.filter((fd) => fd > openAtStart.length + 16);

const { spawn } = ChildProcess.prototype;
ChildProcess.prototype.spawn = function spawnOnMac(options) {
  if (!Array.isArray(options.stdio)) return spawn.call(this, options);
  // A kqueue is confined to its process (FG_CONFINED).
  if (options.stdio.some(isQueue)) throw systemError('EBADF', 'spawn');
  // Unlike execvp, posix_spawn does not fall back to the shell.
  if (
    options.file.endsWith('.sh') &&
    fs.existsSync(options.file) &&
    !fs.readFileSync(options.file, 'latin1').startsWith('#!')
  )
    throw systemError('ENOEXEC', 'spawn');
  // A directory stands in for a closed descriptor, since it can be neither read nor written.
  const [stdio, unusable] = [[...options.stdio], openSync('/', 'r')];
  for (const fd of leaked) if ((stdio[fd] ?? 'ignore') === 'ignore') stdio[fd] = unusable;
  try {
    return spawn.call(this, {
      ...options,
      stdio: Array.from(stdio, (each, fd) => each ?? (fd > 2 ? 'ignore' : 'pipe')),
    });
  } finally {
    closeSync(unusable);
  }
};

// open(2) takes the lock of flock(2), and fails if another open file has it.
fs.open = (path, flags, ...rest) => {
  if (typeof flags !== 'number' || (flags & O_EXLOCK) === 0) return open(path, flags, ...rest);
  const done = rest.pop();
  open(path, flags & ~O_EXLOCK, ...rest, (error, fd) => {
    if (error || spawnSync('/usr/bin/flock', ['-xn', '0'], { stdio: [fd] }).status === 0)
      return done(error, fd);
    closeSync(fd);
    done(systemError('EAGAIN', 'open'));
  });
};
