// The logic with which the role bramble plans, proves and guards changes to units. changes.system-soak.ts has real nodes.

import { execFileSync } from 'node:child_process';
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { temporaryFolder } from '../support/processes.ts';

const MODULES = join(ROOT, 'ansible/roles/bramble/files/units');
const UNIT = 'bramble-failover@app.service';

/** Evaluates a Python expression once for each list of `args`. */
function evaluate<Result>(expression: string, cases: readonly unknown[][]): Result[] {
  const script = `import json, sys, guard, inventory, node, play, schedule, scripted_node
print(json.dumps([${expression} for args in json.load(sys.stdin)]))`;
  const env = { PYTHONPATH: `${MODULES}:${import.meta.dirname}` };
  return JSON.parse(
    execFileSync('/usr/bin/python3', ['-Bc', script], {
      input: JSON.stringify(cases),
      env,
      encoding: 'utf8',
    }),
  );
}

/** Plans the service `app` on pi1, pi2 and so on. A null stands for a node that removes it. */
function schedule(...nodes: (Record<string, unknown> | null)[]) {
  const surveys = nodes.map((facts, at) => {
    const host = `pi${at + 1}`;
    const plan = { unit: UNIT, files: facts?.files ?? null, obstacle: facts?.obstacle ?? null };
    const usual = {
      is_due: true,
      is_served: true,
      is_holder: false,
      runs_unadopted: false,
      former_name: null,
      gains_folder: false,
    };
    const candidates =
      facts === null
        ? []
        : [{ host, member: host, name: 'app', first: '', impediment: null, plan, ...usual, ...facts }];
    return {
      host,
      candidates,
      ending: facts === null ? [UNIT] : [],
      members: [],
      is_new: false,
      is_planned: true,
      has_outdated: false,
      lines: [],
      warnings: [],
      problems: [],
    };
  });
  type Schedule = { turns: { host: string }[]; problems: string[]; warnings: string[] };
  const { turns, problems, warnings } = evaluate<Schedule>('schedule.schedule(args[0])', [[{ surveys }]])[0]!;
  return {
    order: turns.map(({ host }) => host).join(' '),
    problems: problems.join(),
    warnings: warnings.join(),
  };
}

test('schedule: standbys go first, except for the node whose files are the first', (t) => {
  t.is(schedule({ is_holder: true }, {}, { is_due: false }).order, 'pi2 pi1');
  t.is(schedule({ runs_unadopted: true }, {}).order, 'pi2 pi1');
  t.like(schedule({ files: 'none' }, { files: 'first', is_holder: true }), {
    order: 'pi2 pi1',
    problems: '',
  });
  t.is(
    schedule({ files: 'own', first: 'pi1', is_holder: true }, { files: 'save', first: 'pi1' }).order,
    'pi2 pi1',
  );
});

test('schedule: after an undone adoption, the node that has continued with the saved files goes first', (t) => {
  const installed = { is_served: false, runs_unadopted: true, gains_folder: true };
  t.is(schedule({ ...installed, files: 'save' }, { ...installed, files: 'own' }).order, 'pi2 pi1');
  t.is(schedule({ files: 'first', first: 'pi2' }, { files: 'first', first: 'pi2' }).order, 'pi2 pi1');
});

test('schedule: a new board does not become the first before the saves have followed a new name', (t) => {
  t.is(
    schedule({ files: 'first', first: 'pi1' }, { files: 'own', first: 'pi1', former_name: 'old' }).order,
    'pi2 pi1',
  );
});

test('schedule: refuses to stop a running service that no node could start', (t) => {
  const installed = { files: 'none', is_served: false, runs_unadopted: true };
  t.regex(schedule(installed, installed).problems, /would stop app.* no "first".*pi1 or pi2/);
  t.regex(schedule({ files: 'none', first: 'p1' }).problems, /"first: p1" names no host/);
  t.regex(
    schedule({ files: 'other-lock' }, { obstacle: 'No interface.' }).problems,
    /another service.*No interface/,
  );
  t.regex(schedule({ former_name: 'old', obstacle: 'No interface.' }).problems, /stop old, .* it as app\./);
  t.regex(schedule(null, { is_due: false, impediment: 'unhealthy' }).problems, /pi2: The node is unhealthy/);
});

test('schedule: only warns if the service does not run, can start elsewhere, or is removed', (t) => {
  const cases = [
    [schedule({ files: 'none', is_served: false }), /No node can start app/],
    [schedule({ files: 'save', first: 'p1' }), /"first: p1" names no host/],
    [schedule({ obstacle: 'No interface.' }, {}), /^$/],
    [schedule({ files: 'unknown' }), /^$/],
    [schedule(null, { is_due: false }), /^$/],
    [schedule(null, null), /stops on all of them/],
  ] as const;
  for (const [{ problems, warnings }, expected] of cases) {
    t.is(problems, '');
    t.regex(warnings, expected);
  }
});

/** The facts of pi1's unit in this state, while the first of `nodes` holds the service and the others stand by. */
const facts = (state: string | null, nodes: string[], more = {}) => ({
  id: UNIT,
  state,
  process: state === null ? 'stopped' : 'active',
  invocation: 'run',
  isUnsaved: false,
  isLastResort: false,
  row: { level: 'ok', state: 'ok', on: nodes.slice(0, 1), standbys: nodes.slice(1), problems: [] },
  term: nodes[0] ?? null,
  failedStarts: 0,
  ...more,
});
const HOLDER = facts('holding', ['pi1', 'pi2']);
const STANDBY = facts('standby', ['pi2', 'pi1']);
const UNHEALTHY = facts('unhealthy', ['pi2']);
const STOPPED = { isStopped: true, term: null };
const EARLY = { later: ['pi2'], undo_on: ['pi3', 'pi1'] };

test('plan: names what a removal or a rename stops, and what two services share', (t) => {
  const app = { name: 'app', unit: 'mqtt', folder: '/srv/a' };
  const [renamed, container] = [
    { ...app, name: 'new' },
    { unit: null, container: 'mqtt' },
  ];
  const running = {
    ...HOLDER,
    template: 'failover',
    name: 'app',
    job: 'mqtt',
    folder: '/srv/a',
    needs: ['--unit'],
    isDeclared: true,
    isEnabled: true,
    isOutdated: false,
    hasNewSettings: false,
  };
  const stops = /^Warning: pi1: new replaces app .* mqtt no longer runs on this node\.$/;
  const cases: [object, object[], RegExp][] = [
    [{}, [app, { name: 'new', container: 'mqtt', folder: '/srv/b' }], /^$/],
    [{}, [], /^Warning: .* stops on all of them/],
    [{ row: null }, [], /^Warning: .* stops on all of them/],
    [{}, [{ name: 'new', unit: 'other' }], /^Warning: .* stops on all of them/],
    [{}, [{ ...renamed, unit: 'mqtt.service', folder: '/srv/a/' }], /^$/],
    [{}, [{ ...renamed, unit: 'other' }], stops],
    [{ template: 'vip' }, [renamed], /^Warning: .* clients no longer reach the service at app\.$/],
    [{}, [{ ...renamed, ...container }], stops],
    [{}, [{ ...renamed, unit: null, command: 'mqtt' }], stops],
    [{ needs: ['--container'] }, [{ ...renamed, ...container, container: 'other' }], stops],
    [{ needs: ['command'], job: 'app password' }, [renamed], /^$/],
    [{}, [{ ...renamed, folder: '/srv/b' }], /^Warning: .*\/srv\/a is no longer saved.*data in \/srv\/b/],
    [{}, [{ ...renamed, folder: null }], /^Warning: .*\/srv\/a is no longer saved\.$/],
    [
      {},
      [app, renamed],
      /^pi1: app of bramble_services and new of .* the unit mqtt and the folder \/srv\/a,/,
    ],
    [{ isDeclared: false }, [renamed], /^pi1: new of .* app, which is enabled without an entry/],
    [{ isDeclared: false, isEnabled: false }, [renamed], /^$/],
    [{}, [app, { ...renamed, unit: 'other' }], /^Warning: .* both have the folder \/srv\/a,/],
    [
      {},
      [
        { ...app, ...container },
        { name: 'new', ...container },
      ],
      /^Warning: .* both have the container mqtt,/,
    ],
  ];
  const plans = evaluate<{ problems: string[]; warnings: string[] }>(
    'scripted_node.run_plan(*args)',
    cases.map(([unit, entries]) => [[{ ...running, ...unit }], entries]),
  );
  for (const [at, { problems, warnings }] of plans.entries())
    t.regex([...problems, ...warnings].join('\n'), cases[at]![2], JSON.stringify(cases[at]));
});

test('plan: sets a primary up before its dependents, and refuses a missing one or a cycle', (t) => {
  type Plan = { turns: { unit: string }[]; problems: string[] };
  const db = { name: 'db', unit: 'postgresql.service' };
  const byHand = {
    ...HOLDER,
    id: 'other',
    template: 'vip',
    name: '10.0.0.83',
    job: 'mosquitto',
    folder: null,
    needs: [],
  };
  const plans = evaluate<Plan>('scripted_node.run_plan(*args)', [
    [[], [{ name: 'a', with: 'b' }, { name: 'b', with: 'postgresql' }, db]],
    [
      [{ ...byHand, isEnabled: true, isDeclared: false, isOutdated: false }],
      [{ name: 'a', with: 'mosquitto' }],
    ],
    [[], [{ name: 'a', with: 'postgres' }, db]],
    [
      [],
      [
        { name: 'a', with: 'b' },
        { name: 'b', with: 'a' },
        { name: 'c', with: 'a' },
      ],
    ],
  ]);
  t.deepEqual(
    plans[0]!.turns.map(({ unit }) => /@(\w+)/.exec(unit)![1]),
    ['db', 'b', 'a'],
  );
  t.deepEqual(
    plans.map(({ problems }) => problems.join()),
    [
      '',
      '',
      'a: "with: postgres" names no service or address. Did you mean postgresql?',
      '"with" makes a cycle of a and b, so none could start.',
    ],
  );
});

test('remove: says how to run a unit without bramble, unless another entry adopts it', (t) => {
  const unit = { id: UNIT, name: 'app', job: 'mqtt', needs: ['--unit'], folder: '/srv/a' };
  const declared = [{ ...unit, isDeclared: true, declaredFiles: [] }];
  const note = 'Warning: mqtt.service keeps its guard: a bramble process on this node still runs it';
  t.like(
    evaluate('scripted_node.run_removal(*args)', [
      [declared, [{ name: 'new', unit: 'mqtt.service' }]],
      [declared, [{ name: 'new', container: 'mqtt', folder: '/srv/a' }]],
      [declared, []],
      [[{ ...declared[0], note }], [{ name: 'new', unit: 'mqtt.service' }]],
    ]),
    [[], ['app'], ['app'], [note]].map((notes) => ({ changed: [UNIT], released: ['app'], notes })),
  );
});

/** The scene for scripted_node.py, the steps of pi1, and the other nodes that must undo their turns. */
const TURNS: Readonly<Record<string, [{ turn?: object; [step: string]: unknown }, string, string[]?]>> = {
  'a standby that can no longer take over gets its settings back': [
    { turn: EARLY, before: STANDBY, restart: UNHEALTHY },
    'apply restart restore',
    ['pi3'],
  ],
  'a standby may stay as unfit as it was': [{ turn: EARLY, before: UNHEALTHY }, 'apply restart'],
  'an unhealthy standby can still be the last resort': [
    { turn: EARLY, before: STANDBY, restart: { ...UNHEALTHY, isLastResort: true } },
    'apply restart',
  ],
  'a standby may wait for the first files': [
    { turn: { ...EARLY, may_wait: true }, before: STANDBY, restart: facts('waiting', ['pi2']) },
    'apply restart',
  ],
  'the holder changes once the service runs on a changed node': [
    { before: HOLDER, stop: facts(null, ['pi2']), restart: STANDBY },
    'stop apply restart',
  ],
  'a holder with a folder has its move prepared before it stops': [
    { before: { ...HOLDER, folder: '/a' }, stop: facts(null, ['pi2']), restart: STANDBY },
    'prepare-move app stop apply restart',
  ],
  'a standby with a folder prepares no move': [
    { turn: EARLY, before: { ...STANDBY, folder: '/a' } },
    'apply restart',
  ],
  'the holder resumes if no changed node takes over': [
    { before: HOLDER, stop: facts(null, []) },
    'stop restore',
    ['pi2'],
  ],
  'the holder resumes if the service runs only for some seconds': [
    { before: HOLDER, stop: [...Array(5).fill(facts(null, ['pi2'])), facts(null, [])] },
    'stop restore',
    ['pi2'],
  ],
  'a proven change stays although the former holder cannot take it': [
    { before: HOLDER, stop: facts(null, ['pi2']), restart: UNHEALTHY },
    'stop apply restart restore',
  ],
  'the node of a stop changes in place': [
    { before: facts('stopped', ['pi1', 'pi2'], STOPPED) },
    'apply restart',
  ],
  'a standby of a stopped service waits for no proof': [
    { before: facts('standby', ['pi2', 'pi1'], STOPPED), restart: facts('deferring', [], STOPPED) },
    'apply restart',
  ],
  'a dependent changes in place, because it cannot run on a standby': [
    { entry: { with: 'db' }, before: HOLDER },
    'apply restart',
  ],
  'a dependent that fails with its new settings gets the old ones back on every node': [
    { entry: { with: 'db' }, before: HOLDER, restart: facts('standby', []) },
    'apply restart restore',
    ['pi2'],
  ],
  'a holder without a standby changes in place': [{ before: facts('holding', ['pi1']) }, 'apply restart'],
  'a holder without a standby gets its settings back': [
    { before: facts('holding', ['pi1']), restart: facts('unhealthy', []) },
    'apply restart restore',
    ['pi2'],
  ],
  'a holder with the first files takes the service back': [
    { turn: { ...EARLY, is_first: true }, before: HOLDER, restart: STANDBY, move: HOLDER },
    'apply restart move',
  ],
  'a holder whose saves fail is not stopped': [{ before: { ...HOLDER, isUnsaved: true } }, '', ['pi2']],
  'a forced change stays although it fails': [
    { force: true, before: HOLDER, restart: UNHEALTHY },
    'apply restart',
  ],
};

for (const [title, [scene, steps, others = []]] of Object.entries(TURNS))
  test(`turn: ${title}`, (t) => {
    const last = {
      host: 'pi1',
      unit: UNIT,
      must_run: true,
      is_first: false,
      may_wait: false,
      later: [],
      undo_on: ['pi2', 'pi1'],
    };
    const [result] = evaluate<{ problems: string[]; undo_on: string[] }>('scripted_node.run_turn(args[0])', [
      [{ ...scene, turn: { ...last, ...scene.turn } }],
    ]);
    t.like(result, { steps, ran_out_of_patience: false });
    t.deepEqual(result?.undo_on, others);
    t.is(result?.problems.length, /restore|^$/.test(steps) || scene.force ? 1 : 0);
  });

test('turn: a start may outlast the patience, but a probe that never passes undoes the change', (t) => {
  const running = facts(null, ['pi2']);
  const starting = (term: number) => ({ ...running, term: null, startingTerm: String(term) });
  const unproven = {
    ...running,
    term: null,
    row: { ...running.row, level: 'failure', state: 'probe failing' },
  };
  const turn = {
    unit: UNIT,
    host: 'pi1',
    must_run: true,
    is_first: false,
    may_wait: false,
    later: [],
    undo_on: ['pi2', 'pi1'],
  };
  const slowly = (end: object) => [...Array(300).fill(starting(1)), ...Array(300).fill(end)];
  // The turn must give up long before the service would work.
  const missing = [...Array(40).fill({ ...starting(1), cannotProbe: true }), ...Array(300).fill(running)];
  const endless = Array.from({ length: 600 }, (_, second) => starting(Math.floor(second / 60)));
  const results = evaluate<{ steps: string }>(
    'scripted_node.run_turn(args[0])',
    [slowly(running), slowly(unproven), endless, missing].map((stop) => [
      { turn, before: HOLDER, stop, restart: STANDBY },
    ]),
  );
  t.deepEqual(
    results.map(({ steps }) => steps),
    ['stop apply restart', 'stop restore', 'stop restore', 'stop restore'],
  );
});

test('undo: the command in its warning puts back the files that the play has set aside', (t) => {
  const folder = join(temporaryFolder(t), 'my settings');
  const [earlier, copy] = [`${folder}/.bramble/original-1`, `${folder}/.bramble/original-2`];
  for (const path of [earlier, copy]) mkdirSync(path, { recursive: true });
  writeFileSync(join(copy, 'app.conf'), 'own');
  const [replaced, untouched, sameFolder] = evaluate<string[]>(
    'play.snapshot.warn_of_replaced_files(inventory.Entry("failover", {"name": "app", "folder": args[0]}), args[1])',
    [[earlier], [earlier, copy], null].map((copies) => [folder, copies]),
  );
  t.deepEqual([replaced?.length, untouched, sameFolder], [1, [], []]);
  execFileSync('sh', ['-c', replaced![0]!.split('sudo ')[1]!]);
  t.is(readFileSync(join(folder, 'app.conf'), 'utf8'), 'own');
});

test('inventory: removes nothing beside a misspelt list, but does beside other variables', (t) => {
  const typos = [
    'bramble_service',
    'bramble_vip',
    'bramble_worker',
    'bramble_serivces',
    'brambel_vips',
    'Bramble_Workers',
    'bramble-services',
  ];
  const own = globSync(join(ROOT, 'ansible/**/*.yml')).flatMap(
    (path) => readFileSync(path, 'utf8').match(/\bbramble_\w+(?=:)|(?<=register: )\w+/g) ?? [],
  );
  const leaving = (lists: string[][]) =>
    evaluate(
      'len(inventory.find_leaving([{"id": "a", "isDeclared": True}], {"vip": [], "failover": [], "work": [], "variables": args}))',
      lists,
    );
  t.deepEqual(
    leaving(typos.map((name) => [name])),
    typos.map(() => 0),
  );
  t.deepEqual(
    leaving([
      own,
      ['bramble_services_a', 'bramble_vips2', '_bramble_vips', 'bramble_devices', 'my_services'],
    ]),
    [1, 1],
  );
});

test('inventory: passes a long integer on exactly, and other values as they are', (t) => {
  const [fields] = evaluate(
    'inventory.with_exact_numbers({"environment": {"ID": 1234567890123456789, "ON": True, "NO": None}})',
    [[]],
  );
  t.deepEqual(fields, { environment: { ID: '1234567890123456789', ON: true, NO: null } });
});

test('report: warns of a service or a worker that runs nowhere', (t) => {
  const row = { ...HOLDER.row, kind: 'election', name: 'app', details: [] };
  const [well, vacant, failing, worker] = evaluate<string>(
    '"|".join(play.describe_outcome(inventory.Entry(args[0], {"name": "app", "log": "jobs"}), args[1]))',
    [
      ['failover', row],
      ['failover', { ...row, on: [] }],
      ['failover', { ...row, state: 'failing' }],
      ['work', null],
    ],
  );
  t.is(well, 'election  app  ok  pi1  standbys: pi2');
  for (const text of [vacant, failing, worker]) t.regex(text!, /Warning: app runs nowhere/);
});

test('guard: a service must be as well after a restart as before it', (t) => {
  const well = { kind: 'election', level: 'ok', state: 'ok', on: ['a'], standbys: ['b'], problems: [] };
  const degraded = { ...well, level: 'warning', state: 'degraded', problems: ['c is down'] };
  const dead = { ...well, level: 'failure', state: 'failing' };
  const cases = [
    [well, { ...well, on: ['b'], standbys: ['a'] }, false, null],
    [well, { ...well, on: ['c'] }, false, 'a has not rejoined it, and its state is ok'],
    [well, degraded, false, 'its state is degraded; c is down'],
    [well, degraded, true, null],
    [well, null, false, 'bramble status no longer lists it'],
    [degraded, degraded, false, null],
    [degraded, dead, true, 'its state is failing'],
    [dead, dead, false, null],
  ];
  t.deepEqual(
    evaluate('guard.regression(args[0], args[1], "a", args[2])', cases),
    cases.map((each) => each[3]),
  );
});

test('a new node sets up the entries that it can, and lists the others, whereas any other node stops', (t) => {
  const cases = [true, false].map((isNew) => [['lost', 'app'], 'lost', isNew]);
  const [fresh, old] = evaluate<object>('scripted_node.run_new_node(*args)', cases);
  t.like(fresh, {
    must_stop: false,
    turns: [UNIT],
    changed: ['app'],
    missing: ['Warning: pi1: Cannot set up lost', 'Warning: pi1: app lacks its program'],
  });
  t.like(old, { must_stop: true, problems: ['Cannot set up lost'] });
});

test('node: moves the services that it holds as planned, and prepares the standbys of the rest', (t) => {
  const states = { a: 'holding', b: 'holding', c: 'standby' };
  const moves = [
    { name: 'a', from: 'pi1', to: 'pi3' },
    { name: 'c', from: 'pi2', to: 'pi3' },
    { name: 'stays', from: 'pi1', to: 'pi3' },
  ];
  t.deepEqual(
    evaluate('scripted_node.run_vacate(*args)', [
      [states, moves],
      [states, null],
    ]),
    [
      ['move a pi3', 'prepare-move b'],
      ['prepare-move a', 'prepare-move b'],
    ],
  );
});

test('node: retries for the rows if status fails', (t) => {
  const reads = [null, 'row'].map((row) => [{ process: 'active', row }]);
  const stub = 'setattr(node, "read_units", iter(args).__next__)';
  t.deepEqual(evaluate(`${stub} or node.read_baseline()[0]["row"]`, [reads]), ['row']);
});

test('guard: finds the units whose saves fail without the program, which may be broken', (t) => {
  const root = temporaryFolder(t);
  for (const file of ['failover/app/unsaved', 'vip/10.0.0.9/state']) {
    mkdirSync(dirname(join(root, `run/bramble-${file}`)), { recursive: true });
    writeFileSync(join(root, `run/bramble-${file}`), '');
  }
  const stubs =
    'setattr(node, "call", None) or setattr(node, "Path", lambda path: play.snapshot.Path(args[0] + path))';
  const [problems] = evaluate<string[]>(`${stubs} or guard.check({"all": True})["problems"]`, [[root]]);
  t.deepEqual(
    problems?.map((each) => each.split(' cannot save')[0]),
    [UNIT],
  );
});

test('the script for a node has each module, after those that it imports', (t) => {
  const script = readFileSync(join(MODULES, '../../templates/units.py.j2'), 'utf8');
  const sent: string[] = /for name in \[(.*)\]/.exec(script)![1]!.match(/\w+/g)!;
  t.deepEqual(sent.map((name) => `${name}.py`).sort(), globSync('*.py', { cwd: MODULES }).sort());
  for (const [at, name] of sent.entries())
    t.notRegex(
      readFileSync(join(MODULES, `${name}.py`), 'utf8'),
      new RegExp(`^(from|import) (${sent.slice(at).join('|')})\\b`, 'm'),
    );
});
