// What the playbooks decide from `bramble status`: the order of a rolling operation, and whether a blank node joins. The
// status is made up, so the tasks change nothing on this machine.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse, stringify } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { ANSIBLE_ENVIRONMENT, refuseDeprecations, useAnsible } from '../support/ansible.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';
import { IDS, pathWithStatus, statusWith } from './fake-status.ts';

await useAnsible();

type Task = { readonly name: string; readonly [field: string]: unknown };
type Play = Task & { readonly tasks: readonly Task[] };

const read = <T>(path: string): T[] => parse(readFileSync(join(ROOT, 'ansible', path), 'utf8'));
const include = (file: string) => ({ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: file } });
const say = (text: string) => ({ 'ansible.builtin.debug': { msg: `<${text}>` } });

/** Returns Ansible's output, and what the tasks of `say` have said. */
async function run(t: ExecutionContext, status: object | null, plays: readonly object[], vars: object = {}) {
  t.timeout(5 * 60_000);
  const folder = temporaryFolder(t);
  const hosts = Object.fromEntries(IDS.map((id) => [id, { bramble_id: id, bramble_at: `${id}:7700` }]));
  const common = { ansible_connection: 'local', ansible_python_interpreter: '/usr/bin/python3' };
  const group = { hosts, vars: { ...common, bramble_patience: 1, ...vars } };
  writeFileSync(join(folder, 'inventory.yml'), stringify({ bramble: group }));
  const local = plays.map((play) => ({ ...play, become: false, gather_facts: false }));
  writeFileSync(join(folder, 'play.yml'), stringify(local));
  const environment = {
    ...ANSIBLE_ENVIRONMENT,
    ANSIBLE_ROLES_PATH: join(ROOT, 'ansible/roles'),
    PATH: pathWithStatus(folder, status, 1),
  };
  const args = ['-i', 'inventory.yml', 'play.yml'];
  const { stdout, stderr } = await startProgram(t, 'ansible-playbook', args, { folder, environment }).ended;
  const output = `${stdout}${stderr}`;
  refuseDeprecations(output);
  return { output, said: [...output.matchAll(/"msg": "<(.*)>"/g)].map(([, text]) => text) };
}

const TURN = [include('others'), say('{{ inventory_hostname }}')];

function reboot(t: ExecutionContext, status: object, vars: object = {}) {
  const [check, turns] = read<Play>('reboot.yml') as [Play, Play];
  const tasks = check.tasks.filter(({ name }) => /first node|Order/.test(name));
  const plays = [
    { ...check, tasks },
    { ...turns, tasks: TURN },
  ];
  return run(t, status, plays, vars);
}

test.serial('reboot.yml takes an unhealthy node first, and otherwise the leader last', async (t) => {
  const healthy = await reboot(t, statusWith('pi1'));
  t.deepEqual(healthy.said, ['pi2', 'pi3', 'pi1'], healthy.output);
  // The made-up node stays unhealthy, so the next one is refused.
  const stalled = await reboot(t, statusWith('pi1', { pi3: { disk_stalled_ms: 20_000 } }));
  t.deepEqual(stalled.said, ['pi3'], stalled.output);
  t.regex(stalled.output, /cannot lose pi2, so it was not stopped.*pi3 has a stalled disk/s);
});

test.serial('reboot.yml stops no node while another one is unhealthy', async (t) => {
  const unnamed = await reboot(t, statusWith('pi1', { pi3: 'down' }), { reboot_nodes: 'pi2' });
  const two = await reboot(t, statusWith('pi1', { pi2: { disk_read_only: 1 }, pi3: 'down' }));
  for (const { said, output } of [unnamed, two]) {
    t.deepEqual(said, []);
    t.regex(output, /cannot lose pi2.*pi3 does not respond/s);
  }
});

test.serial('upgrade.yml takes an unhealthy node first, unless that has nothing to upgrade', async (t) => {
  const upgrade = (status: object, build: string) => {
    const first = read<Task>('roles/bramble/tasks/upgrade-begin.yml').find(({ name }) =>
      /first node/.test(name),
    );
    const role = {
      'ansible.builtin.import_role': { name: 'bramble', tasks_from: 'first' },
      vars: first?.vars,
    };
    const turns = read<Play>('upgrade.yml').find(({ serial }) => serial === 1);
    const plays = [
      { hosts: 'bramble', any_errors_fatal: true, tasks: [role] },
      { ...turns, tasks: TURN },
    ];
    return run(t, status, plays, {
      bramble_build: 'new',
      bramble_found: { version: '1.0.0', build, outdated: { server: false } },
    });
  };
  const healthy = await upgrade(statusWith('pi1'), 'old');
  t.deepEqual(healthy.said, IDS, healthy.output);
  t.deepEqual((await upgrade(statusWith('pi1', { pi2: 'down' }), 'old')).said, ['pi2']);
  t.regex((await upgrade(statusWith('pi1', { pi2: 'down' }), 'new')).output, /not healthy.*pi2 does not/s);
});

test.serial('site.yml finds the members when status exits with 1, so a blank node joins them', async (t) => {
  const tasks = read<Task>('roles/bramble/tasks/main.yml').filter(({ name }) => /members$/.test(name));
  const report = { ...say('{{ bramble_members | length }} {{ bramble_has_leader }}'), run_once: true };
  const vars = {
    bramble_nodes: IDS,
    bramble_client: {},
    bramble_found: { running: '{{ bramble_id != "pi1" }}' },
  };
  const find = async (status: object | null) =>
    (await run(t, status, [{ hosts: 'bramble', tasks: [...tasks, report] }], vars)).said;
  t.deepEqual(await find(statusWith('pi2', { pi2: { write_stall_ms: 20_000 } })), ['3 True']);
  t.deepEqual(await find(statusWith(null)), ['3 False']);
  t.deepEqual(
    await find({ ...statusWith(null), clusterId: '' }),
    ['0 False'],
    'the cluster has never formed',
  );
  t.deepEqual(await find(null), ['0 False']);
});
