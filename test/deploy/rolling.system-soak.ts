// How the playbooks use the program's decisions: the order of a rolling change, and whether a blank node joins. The program
// is a stand-in, so the tasks change nothing on this machine. test/node-manager/rolling has the decisions themselves.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse, stringify } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { ANSIBLE_ENVIRONMENT, refuseDeprecations, useAnsible } from '../support/ansible.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

await useAnsible();

const IDS = ['pi1', 'pi2', 'pi3'];

type Task = { readonly name: string; readonly [field: string]: unknown };
type Play = Task & { readonly tasks: readonly Task[] };

const read = <T>(path: string): T[] => parse(readFileSync(join(ROOT, 'ansible', path), 'utf8'));
const include = (file: string) => ({ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: file } });
const say = (text: string) => ({ 'ansible.builtin.debug': { msg: `<${text}>` } });

/** `script` is the body of the stand-in. Returns Ansible's output, and what the tasks of `say` have said. */
async function run(t: ExecutionContext, script: string, plays: readonly object[], vars: object = {}) {
  t.timeout(5 * 60_000);
  const folder = temporaryFolder(t);
  const hosts = Object.fromEntries(IDS.map((id) => [id, { bramble_id: id, bramble_at: `${id}:7700` }]));
  const common = { ansible_connection: 'local', ansible_python_interpreter: '/usr/bin/python3' };
  const group = { hosts, vars: { ...common, bramble_patience: 1, ...vars } };
  writeFileSync(join(folder, 'inventory.yml'), stringify({ bramble: group }));
  const local = plays.map((play) => ({ ...play, become: false, gather_facts: false }));
  writeFileSync(join(folder, 'play.yml'), stringify(local));
  writeFileSync(join(folder, 'bramble'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  const environment = {
    ...ANSIBLE_ENVIRONMENT,
    ANSIBLE_ROLES_PATH: join(ROOT, 'ansible/roles'),
    PATH: `${folder}:${process.env.PATH}`,
  };
  const args = ['-i', 'inventory.yml', 'play.yml'];
  const { stdout, stderr } = await startProgram(t, 'ansible-playbook', args, { folder, environment }).ended;
  const output = `${stdout}${stderr}`;
  refuseDeprecations(output);
  return { output, said: [...output.matchAll(/"msg": "<(.*)>"/g)].map(([, text]) => text) };
}

const prints = (value: object, code = 0): string => `echo '${JSON.stringify(value)}'; exit ${code}`;
const FOUND = { version: '1.0.0', build: 'old', is_current: true, outdated: { server: false } };

test.serial(
  'reboot.yml follows the planned order, and stops at the first node that may not stop',
  async (t) => {
    const script = `case "$1 $2 $3" in
    'plan-rolling pi1,pi2,pi3 ') ${prints({ leader: 'pi1', unhealthy: [], order: ['pi3', 'pi2', 'pi1'] })} ;;
    'may-stop pi1,pi2,pi3 pi1') ${prints({ obstacles: ['pi2 has a stalled disk.'] }, 1)} ;;
    may-stop*) ${prints({ obstacles: [] })} ;;
    esac`;
    const [check, turns] = read<Play>('reboot.yml') as [Play, Play];
    const reboot = (vars: object) => {
      const tasks = [include('others'), say('{{ inventory_hostname }}')];
      const plays = [
        { ...check, tasks: check.tasks.filter(({ name }) => /in order/.test(name)) },
        { ...turns, tasks: [{ block: tasks, when: turns.tasks[0]?.when }] },
      ];
      return run(t, script, plays, { bramble_found: FOUND, ...vars });
    };
    const all = await reboot({});
    t.deepEqual(all.said, ['pi3', 'pi2'], all.output);
    t.regex(all.output, /cannot lose pi1, so it was not stopped.*pi2 has a stalled disk/s);
    t.deepEqual((await reboot({ reboot_nodes: 'pi2' })).said, ['pi2']);
  },
);

test.serial(
  'a program without the commands needs the package, except for the order of a rollback',
  async (t) => {
    const vars = {
      bramble_found: { ...FOUND, is_current: false, architecture: 'arm64' },
      bramble_packages: temporaryFolder(t),
      bramble_targets: IDS,
    };
    const play = (file: string) => [
      { hosts: 'bramble', any_errors_fatal: true, tasks: [include(file)] },
      { hosts: 'bramble_rolling', serial: 1, tasks: [say('{{ inventory_hostname }}')] },
    ];
    const refused = await run(t, 'exit 2', play('first'), vars);
    t.deepEqual(refused.said, []);
    t.regex(
      refused.output,
      /cannot tell whether a node may stop.*_arm64\.deb does not exist.*No node was stopped/,
    );
    t.deepEqual((await run(t, 'echo broken', play('order'), vars)).said, IDS);
  },
);

test.serial('the program of an unpacked package decides, but only until it is removed', async (t) => {
  const folder = temporaryFolder(t);
  const content = join(folder, 'content');
  for (const part of ['DEBIAN', 'usr/bin']) mkdirSync(join(content, part), { recursive: true, mode: 0o755 });
  const control =
    'Package: bramble\nVersion: 2.0.0\nArchitecture: arm64\nMaintainer: none\nDescription: none\n';
  writeFileSync(join(content, 'DEBIAN/control'), control);
  const plan = prints({ leader: 'pi1', unhealthy: [], order: ['pi3', 'pi2', 'pi1'] });
  writeFileSync(join(content, 'usr/bin/bramble'), `#!/bin/sh\n${plan}\n`, { mode: 0o755 });
  execFileSync('dpkg-deb', ['--build', content, join(folder, 'bramble_2.0.0_arm64.deb')]);
  const vars = { bramble_trial: join(folder, 'trial-{{ inventory_hostname }}') };
  const steps = [
    { ...include('first'), vars },
    { ...say('{{ bramble_order | join }}'), run_once: true },
    { ...include('program-remove'), vars },
    { ...include('others'), when: 'bramble_id == "pi1"' },
  ];
  const { said, output } = await run(t, 'echo installed >&2; exit 2', [{ hosts: 'bramble', tasks: steps }], {
    bramble_found: { ...FOUND, is_current: false, architecture: 'arm64' },
    bramble_packages: folder,
    bramble_version: '2.0.0',
    bramble_targets: IDS,
  });
  t.deepEqual(said, ['pi3pi2pi1'], output);
  t.regex(output, /cannot lose pi1, so it was not stopped\W+installed/);
  t.deepEqual(readdirSync(folder).sort(), ['bramble_2.0.0_arm64.deb', 'content']);
});

test.serial('upgrade.yml names the rollback, whichever step of a node fails', async (t) => {
  const turns = read<Play>('upgrade.yml').find(({ serial }) => serial === 1);
  // The package is installed, and its program fails at the first step of the restart.
  const found = { ...FOUND, build: 'new', units: true, outdated: { server: true } };
  const { output } = await run(t, 'echo it is broken >&2; exit 1', [{ ...turns }], {
    bramble_build: 'new',
    bramble_found: found,
  });
  t.regex(output, /it is broken.*stopped at pi1.*rollback\.yml/s);
  t.notRegex(output, /\[pi2\]/);
});

test.serial('a failure of the owner’s tasks stops the play, unless the node is new', async (t) => {
  const tasks = join(temporaryFolder(t), 'household.yml');
  const install = { name: 'Install it', 'ansible.builtin.fail': {}, when: 'bramble_id == "pi2"' };
  writeFileSync(tasks, stringify([install, say('ran on {{ inventory_hostname }}')]));
  const play = (newNode: string) => {
    const steps = [include('owner'), include('left-to-do'), say('done')];
    const found = { begun: `{{ bramble_id != "${newNode}" }}`, incomplete: false };
    const plays = [{ hosts: 'bramble', any_errors_fatal: true, tasks: steps }];
    return run(t, '', plays, { bramble_tasks: tasks, bramble_found: found });
  };
  const replaced = await play('pi2');
  t.deepEqual(
    replaced.said.toSorted(),
    ['done', 'done', 'done', 'ran on pi1', 'ran on pi3'],
    replaced.output,
  );
  t.regex(replaced.output, /pi2: the task \W+Install it.*ansible-playbook -i \S+ site\.yml/s);
  const running = await play('pi1');
  t.false(running.said.includes('done'), running.output);
});

test.serial('site.yml finds the members when status exits with 1, so a blank node joins them', async (t) => {
  const tasks = read<Task>('roles/bramble/tasks/main.yml').filter(({ name }) => /members$/.test(name));
  const report = { ...say('{{ bramble_members | length }} {{ bramble_has_leader }}'), run_once: true };
  const vars = {
    bramble_nodes: IDS,
    bramble_client: {},
    bramble_found: { running: '{{ bramble_id != "pi1" }}' },
  };
  const find = async (script: string) =>
    (await run(t, script, [{ hosts: 'bramble', tasks: [...tasks, report] }], vars)).said;
  const status = { leader: 'pi2', clusterId: 'c1', members: IDS.map((id) => ({ id })) };
  t.deepEqual(await find(prints(status, 1)), ['3 True']);
  t.deepEqual(await find(prints({ ...status, leader: null }, 1)), ['3 False']);
  const unformed = { ...status, leader: null, clusterId: '' };
  t.deepEqual(await find(prints(unformed, 1)), ['0 False'], 'the cluster has never formed');
  t.deepEqual(await find('exit 5'), ['0 False']);
});
