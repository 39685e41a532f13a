// The scripts of faults.yml: the wait for Enter in a real pseudo-terminal, and the workload's check of its log.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { eventually, startProgram, temporaryFolder } from '../support/processes.ts';

const SCRIPTS = join(ROOT, 'ansible/roles/bramble/files/demonstration');

/** Stands for ansible-playbook, whose worker runs the script in a session of its own, as from ansible-core 2.19 on. */
const PLAYBOOK = `
import json, subprocess, sys
def task(arguments):
    command = f"{sys.executable} ${SCRIPTS}/terminal.py {arguments}; exit $?"
    return subprocess.check_output(command, shell=True, start_new_session=True, stdin=subprocess.DEVNULL)
found = json.loads(task("find $$"))
if found:
    task(f"wait {found['pid']} {found['path']} {sys.argv[1]}")
print("held" if found else "no terminal")`;

/** Runs a line of shell in a pseudo-terminal, and types argv[2] when it sees the prompt. */
const TERMINAL = `
import os, pty, sys
def read(fd):
    output = os.read(fd, 1024)
    if b"Press Enter" in output:
        os.write(fd, sys.argv[2].encode())
    return output
pty.spawn(["sh", "-c", sys.argv[1]], read)`;

async function inTerminal(t: ExecutionContext, args: string, typed: string): Promise<string> {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'playbook.py'), PLAYBOOK);
  const command = ['-c', TERMINAL, `python3 playbook.py ${args}`, typed];
  return (await startProgram(t, 'python3', command, { folder }).ended).stdout.toString();
}

test('terminal.py: holds a fault until Enter', async (t) => {
  t.regex(await inTerminal(t, '3600', '\n'), /Press Enter.*held/s);
});

test('terminal.py: holds a fault until its time limit if nobody presses Enter', async (t) => {
  t.regex(await inTerminal(t, '1', ''), /Press Enter.*held/s);
});

test('terminal.py: finds no terminal if the playbook’s stdin is redirected', async (t) => {
  t.regex(await inTerminal(t, '3600 </dev/null', ''), /^no terminal/);
});

for (const [cluster, read, problem] of [
  ['keeps each record once', 'cat log', /^$/],
  ['appends a record twice', 'cat log; tail -n 1 log', /were acknowledged, but the log has/],
  ['loses a record', 'tail -n +2 log', /were acknowledged, but the log has/],
  ['cannot be read', 'echo no leader >&2; exit 5', /^bramble read failed: no leader$/],
] as const) {
  test(`workload.py: gives its result and deletes its log on a cluster that ${cluster}`, async (t) => {
    const folder = temporaryFolder(t);
    const log = join(folder, 'log');
    const bramble = `#!/bin/sh\ncase $1 in append) cat >log ;; read) ${read} ;; log) rm -f log ;; esac\n`;
    writeFileSync(join(folder, 'bramble'), bramble, { mode: 0o755 });
    const options = { folder, environment: { PATH: `${folder}:${process.env.PATH}` } };
    const workload = startProgram(
      t,
      'python3',
      [join(SCRIPTS, 'workload.py'), '127.0.0.1:1', 'result'],
      options,
    );
    await eventually(
      () => existsSync(log) && readFileSync(log, 'utf8').includes('2'),
      'two records are appended',
    );
    workload.kill('SIGTERM');
    await workload.ended;
    t.regex(JSON.parse(readFileSync(join(folder, 'result'), 'utf8')).problem, problem);
    t.false(existsSync(log));
  });
}
