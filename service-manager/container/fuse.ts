/**
 * Kills a container if bramble dies or stalls. The fuse is a shell in a session of its own, which acts at the end of its
 * stdin or when its time is up. Each lease renewal replaces it. It finds the container's processes by their cgroup, so
 * it does not need the engine.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import process from 'node:process';
import { nodeClock } from '../../core/node/clock.ts';
import { signalProcess } from '../job/job-guard.ts';

/** While the engine is starting the container, there may be no process to kill yet. `docker kill` waits for the start. */
const SCRIPT = `trap '' HUP INT QUIT TERM
blow() {
  for file in $(grep -ls "$CONTAINER" /proc/[0-9]*/cgroup); do file=\${file#/proc/}; kill -KILL "\${file%/*}"; done
  [ -z "$IS_STARTING" ] || docker kill "$CONTAINER"
  kill -KILL 0
}
exec 3<&0
{ read -r _ <&3; blow; } &
sleep "$DELAY"
blow`;

export interface FuseSetting {
  readonly id: string;
  readonly killAtMs: number;
  readonly isStarting: boolean;
}

export class Fuse {
  readonly #dockerHost: string;
  #shell: ChildProcess | null = null;

  constructor(dockerHost: string) {
    this.#dockerHost = dockerHost;
  }

  /** Returns false if no shell can be started. The previous setting then stays in force. */
  arm({ id, killAtMs, isStarting }: FuseSetting): boolean {
    const env = {
      PATH: `${process.env.PATH ?? '/usr/local/bin'}:/usr/bin:/bin`,
      DOCKER_HOST: this.#dockerHost,
      CONTAINER: id,
      IS_STARTING: isStarting ? '1' : '',
      DELAY: (Math.max(0, killAtMs - nodeClock.now()) / 1_000).toFixed(3),
    };
    let shell: ChildProcess;
    try {
      shell = spawn('/bin/sh', ['-c', SCRIPT], {
        cwd: '/',
        env,
        detached: true,
        stdio: ['pipe', 'ignore', 'ignore'],
      });
    } catch {
      // Node throws some errors, such as ENOMEM, and emits the others.
      return false;
    }
    shell.on('error', () => {});
    if (shell.pid === undefined) return false;
    this.disarm();
    this.#shell = shell;
    return true;
  }

  disarm(): void {
    const shell = this.#shell;
    this.#shell = null;
    if (shell?.exitCode === null && shell.signalCode === null)
      signalProcess(-(shell.pid as number), 'SIGKILL');
  }
}
