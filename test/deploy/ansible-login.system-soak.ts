// What a playbook says about a failed login. A script stands in for ssh, and prints OpenSSH's and sudo's real errors.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { stringify } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { ANSIBLE_ENVIRONMENT, refuseDeprecations, useAnsible } from '../support/ansible.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

await useAnsible();

const CASES = [
  {
    variables: { ansible_user: 'ann', ansible_port: 2222 },
    error: 'ann@node0: Permission denied (publickey,password).',
    message: /Cannot log in to node0 as ann: .*ssh-copy-id -p 2222 ann@node0/,
  },
  {
    // SSH's own configuration has chosen the user.
    variables: {},
    error: 'bob@node1: Permission denied (publickey).',
    message: /Cannot log in to node1 as bob: .*accepts no passwords/,
  },
  {
    variables: { ansible_user: 'root' },
    error: 'root@node2: Permission denied (publickey,password).',
    message: /Cannot log in to node2 as root: .*Set ansible_user to a user who may use sudo/,
  },
  {
    variables: {},
    error: 'ssh: connect to host node3 port 22: No route to host',
    message: /Cannot log in to node3: .*Check that the node is on/,
  },
  {
    variables: { ansible_user: 'pi' },
    error: 'sudo: a password is required',
    message: /Cannot run tasks with sudo on node4 as pi: .*--ask-become-pass/,
  },
];

test('connect.yml: names the user who tried, and advises ssh-copy-id only where it can work', async (t) => {
  t.timeout(5 * 60_000);
  const folder = temporaryFolder(t);
  const hosts = CASES.map(({ variables, error }, index) => {
    const ssh = join(folder, `ssh${index}`);
    const exitCode = error.startsWith('sudo') ? 1 : 255;
    writeFileSync(ssh, `#!/bin/sh\necho '${error}' >&2\nexit ${exitCode}\n`, { mode: 0o755 });
    return [`node${index}`, { ...variables, ansible_ssh_executable: ssh }];
  });
  const vars = { ansible_python_interpreter: 'python3' };
  writeFileSync(join(folder, 'hosts.yml'), stringify({ all: { hosts: Object.fromEntries(hosts), vars } }));
  const tasks = [{ 'ansible.builtin.include_role': { name: 'base', tasks_from: 'connect' } }];
  writeFileSync(
    join(folder, 'play.yml'),
    stringify([{ hosts: 'all', become: true, gather_facts: false, tasks }]),
  );
  const environment = { ...ANSIBLE_ENVIRONMENT, ANSIBLE_ROLES_PATH: join(ROOT, 'ansible/roles') };
  const args = ['-i', 'hosts.yml', 'play.yml'];
  const { stdout, stderr } = await startProgram(t, 'ansible-playbook', args, { folder, environment }).ended;
  refuseDeprecations(`${stdout}${stderr}`);
  const failures = stdout.toString().match(/^fatal: .*"Cannot .*/gm) ?? [];
  for (const { message } of CASES) t.regex(failures.join('\n'), message);
  t.is(failures.filter((failure) => failure.includes('ssh-copy-id')).length, 1);
});
