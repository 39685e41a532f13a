// Interactive programs under `bramble lock NAME -- CMD`, in a real terminal.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Scope, startServer, type TestServer } from '../../support/processes.ts';
import { openTerminal, type Terminal } from '../../support/terminal.ts';

const scope = new Scope();
let server: TestServer;
let terminal: Terminal;

test.before(async () => {
  const teardowns = scope;
  server = await startServer(teardowns);
  terminal = await openTerminal(teardowns, server);
});
test.beforeEach(() => terminal.clear());
test.after.always(scope.close);

test.serial('vim writes a file, and resumes after Ctrl-Z and fg', async (t) => {
  terminal.line('bramble lock vim -- vim -u NONE text');
  await terminal.shows(/^~$/m);
  terminal.press('ibefore', 'Enter', 'Escape', 'C-z');
  await terminal.shows(/Stopped/);
  terminal.line('fg');
  await terminal.shows(/^before$/m);
  terminal.press('iafter', 'Escape', ':wq', 'Enter');
  await terminal.shows(/^\$$/m);
  t.is(readFileSync(join(terminal.folder, 'text'), 'utf8'), 'before\nafter\n');
});

test.serial('ssh asks for the password, and its command runs', async (t) => {
  const options = '-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o LogLevel=ERROR';
  terminal.line(
    `bramble lock ssh -- ssh ${options} -p ${terminal.sshPort} tester@127.0.0.1 'echo as $((40+2))'`,
  );
  await terminal.shows(/password: ?$/);
  terminal.line('secret');
  await terminal.shows(/^as 42$/m);
  t.pass();
});

test.serial(
  'sudo asks for the password; bramble warns that the command may outlive the lock, and says so when it does',
  async (t) => {
    terminal.line(
      `bramble lock sudo -- sudo sh -c 'trap "" TERM; echo user $(id -u); read line; echo "read $line"'; echo "code $?"`,
    );
    await terminal.shows(/^sudo runs as another user: if lock[^$]*password for tester: ?$/m);
    terminal.line('secret');
    await terminal.shows(/^user 0$/m);
    t.is((await server.run(['lock', 'release', 'sudo', '--force'])).code, 0);
    await terminal.shows(/is lost: [^$]*sudo \(process \d+\)[^$]* and cannot be killed/);
    terminal.line('on');
    await terminal.shows(/^read on\ncode 75$/m);
  },
);

test.serial('make -j4 shares its job server with a make under a lock', async (t) => {
  writeFileSync(
    join(terminal.folder, 'Makefile'),
    'all:\n\t+@bramble lock make -- $(MAKE) -s sub\nsub: a b c d\na b c d:\n\t@echo $@ >>made\n',
  );
  terminal.line('make -j4; echo "code $?"');
  await terminal.shows(/^\$ make -j4; echo "code \$\?"\ncode 0$/m);
  t.deepEqual(readFileSync(join(terminal.folder, 'made'), 'utf8').trim().split('\n').sort(), [...'abcd']);
});

test.serial('less pages at either end of a pipe', async (t) => {
  for (const line of ['seq 300 | bramble lock less -- less', 'bramble lock less -- seq 300 | less']) {
    terminal.line(line);
    await terminal.shows(/^1\n2\n(?:.*\n)*:$/);
    terminal.press('G');
    await terminal.shows(/^300$/m);
    terminal.press('q');
    await terminal.shows(/^\$$/m);
  }
  t.pass();
});

test.serial(
  'Ctrl-C ends CMD and the loop around it; a background job does not consume terminal input',
  async (t) => {
    // CMD is one process, because a shell can lose a Ctrl-C that arrives while it starts its next command.
    const command = `perl -le 'print "round @ARGV"; sleep 600' $each`;
    terminal.line(`for each in 1 2 3; do bramble lock loop -- ${command}; done`);
    await terminal.shows(/^round 1$/m);
    terminal.press('C-c');
    await terminal.shows(/^\^C\n\n?\$$/m);
    terminal.line(`bramble lock loop -- sh -c 'read line; echo "took $line"' &`);
    await terminal.shows(/Stopped|\[1\]/);
    terminal.line('echo typed $((40+2))');
    await terminal.shows(/^typed 42$/m);
    terminal.line('fg');
    terminal.line('mine');
    await terminal.shows(/^took mine$/m);
    t.pass();
  },
);
