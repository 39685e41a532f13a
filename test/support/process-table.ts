// This machine's process table from `ps`, on Linux and macOS.

import { spawnSync } from 'node:child_process';

interface Row {
  readonly pid: number;
  readonly parent: number;
  /** The process state. Its first letter is T for stopped, Z for zombie. */
  readonly state: string;
  readonly residentKiB: number;
  readonly command: string;
}

function rows(...which: readonly string[]): Row[] {
  const columns = ['pid=', 'ppid=', 'stat=', 'rss=', 'command='].flatMap((column) => ['-o', column]);
  const { stdout } = spawnSync('ps', [...which, '-ww', ...columns], { encoding: 'utf8', maxBuffer: 1 << 28 });
  return (stdout ?? '').split('\n').flatMap((line) => {
    const row = /^\s*(\d+)\s+(\d+)\s+(\S+)\s+(\d+)\s+(.*)$/.exec(line);
    if (row === null) return [];
    const [, pid, parent, state, resident, command] = row as unknown as [
      string,
      string,
      string,
      string,
      string,
      string,
    ];
    return [{ pid: Number(pid), parent: Number(parent), state, residentKiB: Number(resident), command }];
  });
}

/** The row of a process, even of a zombie, or undefined if there is no such process. */
export function processRow(pid: number): Row | undefined {
  return rows('-p', String(pid))[0];
}

export function childrenOf(pid: number): Row[] {
  return rows('-A').filter(({ parent, command }) => parent === pid && !/^ps -A /.test(command));
}

export function isStopped(pid: number): boolean {
  return processRow(pid)?.state.startsWith('T') === true;
}
