// Runs Windows programs under Debian 13's Wine, in namespaces whose only network is loopback.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { cachedImage } from '../nodes/image.ts';
import { type Running, startProgram, type Teardown, temporaryFolder } from '../processes.ts';

const RECIPE = join(import.meta.dirname, 'root.sh');
const ENVIRONMENT = 'env -i -C /mnt PATH=/usr/bin HOME=/root LANG=C.UTF-8 WINEDEBUG=-all';
/** An overlay keeps the cached prefix intact. All of Wine's processes end with this script. */
const BOOT = `ip link set lo up; hostname laptop
  mount -t tmpfs none "$2"; cd "$2"; mkdir upper work root
  mount -t overlay -o "lowerdir=$0,upperdir=upper,workdir=work" none root
  echo 127.0.0.1 localhost laptop >root/etc/hosts
  mount -t proc none root/proc; mount --bind "$1" root/mnt
  chroot root ${ENVIRONMENT} sh -c 'wineserver --persistent && wine cmd /c exit' </dev/null
  echo ready; exec cat`;

export interface WindowsProcess {
  readonly exitCode: Promise<number | null>;
  /** Both stdout and stderr, so far. */
  output(): string;
}

export interface Wine {
  /** The working directory of all Windows programs. */
  readonly folder: string;
  /** Starts a batch script in cmd.exe. It must be ASCII, but the `NAME=value` variables need not. */
  start(script: string, ...variables: readonly string[]): WindowsProcess;
  /** Starts a Linux program on Wine's network. */
  startOnLinux(...command: readonly string[]): Running;
}

export async function startWine(t: Teardown): Promise<Wine> {
  const root = await cachedImage('wine', RECIPE);
  const [folder, overlay] = [temporaryFolder(t), temporaryFolder(t)];
  const flags = ['--net', '--mount', '--uts', '--pid', '--kill-child'];
  const holder = startProgram(t, 'unshare', [...flags, 'sh', '-ec', BOOT, root, folder, overlay], {
    keepStdin: true,
  });
  await holder.line(/^ready/);
  const enter = ['--target', String(holder.pid), '--net'];
  const inside = [...enter, '--mount', '--uts', `--pid=/proc/${holder.pid}/ns/pid_for_children`];
  let count = 0;
  return {
    folder,
    startOnLinux: (...command) => startProgram(t, 'nsenter', [...enter, ...command], { folder }),
    start(script, ...variables) {
      const name = `script-${count++}`;
      const lines = `@echo off\n${script}\nexit %ERRORLEVEL%\n`;
      writeFileSync(join(folder, `${name}.bat`), lines.replaceAll('\n', '\r\n'));
      writeFileSync(join(folder, `${name}.out`), '');
      // Node cannot use a Unix pipe under Wine, so cmd.exe redirects to a file.
      const wine = `exec ${ENVIRONMENT} "$@" wine cmd /c "${name}.bat >${name}.out 2>&1 <NUL"`;
      const quietly = ['-c', 'exec nsenter "$@" >/dev/null 2>&1', 'sh'];
      const { ended } = startProgram(t, 'sh', [
        ...quietly,
        ...inside,
        'chroot',
        join(overlay, 'root'),
        'sh',
        '-c',
        wine,
        'sh',
        ...variables,
      ]);
      return {
        exitCode: ended.then(({ code }) => code),
        output: () => readFileSync(join(folder, `${name}.out`), 'utf8'),
      };
    },
  };
}
