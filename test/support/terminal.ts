// A real terminal (tmux) with an interactive shell, for sending keys and reading the screen. The shell belongs to a
// user "tester" with the password "secret", who may use sudo and ssh to this machine. The user exists only in this
// terminal.

import { execFileSync } from 'node:child_process';
import { chmodSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { eventually, freePort, type Teardown, type TestServer, temporaryFolder } from './processes.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

/**
 * In mounts of its own: /etc with one more user, /run for sshd and sudo, and the checkout where every user may read it.
 */
const SCRIPT = `set -e
cd "$1"
mkdir layers home && mount -t tmpfs tmpfs layers && mkdir layers/upper layers/work
mount -t overlay overlay -o lowerdir=/etc,upperdir=layers/upper,workdir=layers/work /etc
mount -t tmpfs tmpfs /run && mkdir /run/sshd
mount --bind "$2" /mnt
useradd -M -d "$1/home" -s /bin/bash tester && chown tester home
echo tester:secret | chpasswd
echo 'tester ALL=(ALL:ALL) ALL' >/etc/sudoers.d/tester
ssh-keygen -q -t ed25519 -N '' -f host-key
/usr/sbin/sshd -f /dev/null -h "$1/host-key" -p "$3" -o ListenAddress=127.0.0.1 -o UsePAM=no -o PidFile="$1/sshd.pid"
cd home
exec tmux -S ../tmux -f /dev/null new-session -d -x 250 -y 40 \\
  setpriv --reuid tester --regid tester --init-groups bash --norc --noprofile -i`;

export interface Terminal {
  /** The shell's working directory, which it may write to. */
  readonly folder: string;
  /** The port of the ssh server on 127.0.0.1. */
  readonly sshPort: number;
  /** Types the text and presses Enter. */
  line(text: string): void;
  /** Keys by tmux's names, such as C-c and Escape; other text as it is. */
  press(...keys: string[]): void;
  /** Waits until the screen matches. */
  shows(pattern: RegExp): Promise<void>;
  clear(): Promise<void>;
}

export async function openTerminal(t: Teardown, server: TestServer): Promise<Terminal> {
  const base = temporaryFolder(t);
  chmodSync(base, 0o755);
  const sshPort = await freePort();
  writeFileSync(
    join(base, 'bramble'),
    '#!/bin/sh\nexec /mnt/node_modules/.bin/node /mnt/bin/main.js "$@"\n',
    {
      mode: 0o755,
    },
  );
  const tmux = (...args: string[]): string =>
    execFileSync('tmux', ['-S', join(base, 'tmux'), ...args], { encoding: 'utf8' });
  t.teardown(() => {
    tmux('kill-server');
    process.kill(Number(readFileSync(join(base, 'sshd.pid'), 'utf8')));
  });
  execFileSync('unshare', ['-m', 'sh', '-c', SCRIPT, 'sh', base, ROOT, String(sshPort)], {
    env: {
      ...server.environment,
      PATH: `${base}:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
      HOME: join(base, 'home'),
      LANG: 'C.UTF-8',
      PS1: '\\$ ',
    },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const screen = (): string => tmux('capture-pane', '-p').trimEnd();
  const terminal: Terminal = {
    folder: join(base, 'home'),
    sshPort,
    line(text) {
      tmux('send-keys', '-l', text);
      tmux('send-keys', 'Enter');
    },
    press(...keys) {
      tmux('send-keys', ...keys);
    },
    async shows(pattern) {
      await eventually(() => pattern.test(screen()), `the terminal shows ${pattern}`).catch(
        (error: Error) => {
          throw new Error(`${error.message}; it shows:\n${screen()}`);
        },
      );
    },
    async clear() {
      terminal.line('clear');
      await terminal.shows(/^\$$/);
    },
  };
  await terminal.shows(/^\$$/);
  return terminal;
}
