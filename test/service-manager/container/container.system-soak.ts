// `elect --container` and `vip --container` on Debian's Docker engine. Two containers on one engine stand for the same
// container on two nodes. Each node has a cable of its own to the server.

import { appendFileSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import { BRAMBLE, DockerMachine } from '../../support/containers/docker.ts';
import { childrenOf } from '../../support/process-table.ts';
import { eventually, type Running, shared, temporaryFolder } from '../../support/processes.ts';

const CLIENT = { BRAMBLE_INSECURE: '1', BRAMBLE_SERVERS: '192.168.1.100:7700' };
const LEASE = ['--ttl', '5s', '--grace', '1s'];
/** The engine sends SIGUSR1, the container's stop signal. `$0` is the node. */
const BEAT = 'while :; do echo $0 >>/shared/beats; sleep 0.02; done';
const POLITE = `trap 'echo "$0 stops" >>/shared/beats; exit' USR1; trap 'exit 7' HUP; ${BEAT}`;
const STUBBORN = `(${BEAT}) & wait`;

const machine = shared(test, async (scope) => {
  const started = await DockerMachine.start(scope);
  await started.importBusybox('service');
  await started.shell(`ip link add switch up type bridge; ip address add 192.168.1.100/24 dev switch
    for n in 1 2; do
      ip netns add pi$n; ip link add pi$n up master switch type veth peer name eth0 netns pi$n
      ip -n pi$n address add 192.168.1.1$n/24 dev eth0; ip -n pi$n link set eth0 up
    done`);
  const server = [...BRAMBLE, 'server', '--listen', CLIENT.BRAMBLE_SERVERS, '--data', '/run/data'];
  await started.run(server, { environment: { BRAMBLE_INSECURE: '1' } }).line(/"listening"/);
  return started;
});

type Node = 'pi1' | 'pi2';

/** nsenter's child. */
const pidOf = (running: Running): number | undefined => childrenOf(running.pid)[0]?.pid;
const signal = (running: Running, name: NodeJS.Signals): boolean => process.kill(pidOf(running)!, name);
const signalEngine = (name: 'STOP' | 'CONT') => machine().shell(`kill -${name} $(cat /run/docker.pid)`);

function start(t: ExecutionContext, node: Node, command: readonly string[], environment = {}): Running {
  const running = machine().run(['nsenter', `--net=/run/netns/${node}`, ...command], {
    environment: { ...CLIENT, ...environment },
  });
  t.teardown(() => {
    if (pidOf(running) !== undefined) signal(running, 'SIGKILL');
  });
  return running;
}

let serviceCount = 0;

/** Creates the containers NAME-pi1 and NAME-pi2, which record in one file that they run. */
async function createService(t: ExecutionContext, script: string, flags = '') {
  const name = `service${serviceCount++}`;
  const folder = temporaryFolder(t);
  const file = join(folder, 'beats');
  writeFileSync(file, '');
  await machine().shell(
    `for node in pi1 pi2; do
      docker create --name ${name}-$node --network none --stop-signal USR1 -v ${folder}:/shared ${flags} service sh -c "$SCRIPT" $node
    done`,
    { environment: { SCRIPT: script } },
  );
  t.teardown(async () => {
    await signalEngine('CONT');
    await machine().shell(`ip link set pi1 up; docker rm --force ${name}-pi1 ${name}-pi2`);
  });
  const beats = (): string[] => readFileSync(file, 'utf8').split('\n').slice(0, -1);
  /** Resolves when the node has written many lines from now on, in which time any other container would write too. */
  const runsOn = (node: Node): Promise<void> => {
    const from = beats().length;
    return eventually(
      () =>
        beats()
          .slice(from)
          .filter((line) => line === node).length > 20,
      `${node} runs`,
    );
  };
  const arguments_ = (node: Node): string[] => ['--container', `${name}-${node}`, ...LEASE];
  const elect = (node: Node, flags: readonly string[] = [], environment = {}): Running =>
    start(t, node, [...BRAMBLE, 'elect', name, ...arguments_(node), ...flags], environment);
  return {
    name,
    folder,
    arguments_,
    elect,
    runsOn,
    mark: (line: string) => appendFileSync(file, `${line}\n`),
    /** The recorded lines without repetitions. */
    history: () => beats().filter((line, at, all) => line !== all[at - 1]),
    isRunning: async (node: Node) =>
      (await machine().shell(`docker inspect --format '{{.State.Running}}' ${name}-${node}`)) === 'true',
    async hasStandby() {
      const list = () => start(t, 'pi2', [...BRAMBLE, 'lock', 'list', name, '--json']).ended;
      await eventually(async () => `${(await list()).stdout}`.includes('"waiters":[{'), 'a node stands by');
    },
  };
}

async function holderAndStandby(t: ExecutionContext, script: string) {
  const service = await createService(t, script);
  const holder = service.elect('pi1');
  await service.runsOn('pi1');
  const standby = service.elect('pi2');
  await service.hasStandby();
  return { ...service, holder, standby };
}

test.serial(
  'a planned move sends the container’s own stop signal, and then the standby starts',
  async (t) => {
    const { holder, standby, runsOn, history } = await holderAndStandby(t, POLITE);
    signal(holder, 'SIGTERM');
    t.like(await holder.ended, { code: 143, stderr: '' });
    await runsOn('pi2');
    t.deepEqual(history(), ['pi1', 'pi1 stops', 'pi2']);
    signal(standby, 'SIGHUP');
    t.like(await standby.ended, { code: 7, stderr: '' }, 'other signals and the exit code pass through');
  },
);

test.serial('during a stop, the owner may run the container, which ends with bramble', async (t) => {
  const { name, elect, runsOn, history, isRunning } = await createService(t, POLITE);
  const holder = elect('pi1');
  await runsOn('pi1');
  const command = async (verb: string) =>
    t.like(await start(t, 'pi2', [...BRAMBLE, 'failover', verb, name]).ended, { code: 0 });
  const stopAndRunByHand = async (): Promise<void> => {
    await command('stop');
    t.false(await isRunning('pi1'));
    await machine().shell(`docker start ${name}-pi1`);
    await runsOn('pi1');
  };
  await stopAndRunByHand();
  await command('start');
  await runsOn('pi1');
  t.deepEqual(history(), ['pi1', 'pi1 stops', 'pi1', 'pi1 stops', 'pi1']);
  await stopAndRunByHand();
  t.notRegex(holder.stderr, /does not hold the lock/);
  signal(holder, 'SIGKILL');
  await eventually(async () => !(await isRunning('pi1')), 'the fuse kills the container');
});

test.serial('a container’s own health check only warns, and a failing probe restarts it', async (t) => {
  const health = '--health-cmd false --health-interval 1s --health-retries 1';
  const { elect, runsOn, history, folder } = await createService(t, POLITE, health);
  const holder = elect('pi1', [
    '--probe',
    `! rm ${folder}/hangs`,
    '--probe-interval',
    '1s',
    '--probe-failures',
    '1',
  ]);
  await holder.errorLine(/^The probe has passed/);
  await eventually(() => holder.stderr.includes('fails its own health check'), 'bramble warns');
  await runsOn('pi1');
  t.deepEqual(history(), ['pi1']);
  writeFileSync(join(folder, 'hangs'), '');
  await eventually(() => history().join() === 'pi1,pi1 stops,pi1', 'it restarts');
});

test.serial('a holder that loses its cable kills a container that ignores its stop signal', async (t) => {
  const { holder, name, runsOn, history } = await holderAndStandby(t, STUBBORN);
  await machine().shell('ip link set pi1 down');
  await runsOn('pi2');
  t.deepEqual(history(), ['pi1', 'pi2']);
  const { code, stderr } = await holder.ended;
  t.is(code, 75);
  t.regex(stderr, new RegExp(`container ${name}-pi1 was stopped`));
});

for (const [fault, inject] of [
  ['loses its cable', () => machine().shell('ip link set pi1 down')],
  ['is killed', (holder: Running) => signal(holder, 'SIGKILL')],
  ['is frozen', (holder: Running) => signal(holder, 'SIGSTOP')],
] as const) {
  test.serial(`the engine hangs, and bramble ${fault}: the container ends before the lease`, async (t) => {
    const { name, elect, runsOn, history, mark, hasStandby } = await createService(t, STUBBORN);
    const holder = elect('pi1');
    await runsOn('pi1');
    // The standby needs no engine, since both nodes share the one that hangs.
    const standby = start(t, 'pi2', [...BRAMBLE, 'elect', name, '--value', 'pi2']);
    await hasStandby();
    await signalEngine('STOP');
    await inject(holder);
    await standby.line(/^\d+$/);
    mark('pi2');
    t.is(await machine().shell('pgrep --count --full "[ ]wait pi1$" || true'), '0');
    t.deepEqual(history(), ['pi1', 'pi2']);
  });
}

test.serial('a start that the engine carries out after the lock is lost is undone', async (t) => {
  const { name, elect, isRunning, hasStandby } = await createService(t, STUBBORN);
  const first = start(t, 'pi2', [...BRAMBLE, 'elect', name, '--value', 'pi2']);
  await first.line(/^\d+$/);
  const holder = elect('pi1');
  await hasStandby();
  const containerd = '$(cat /run/docker/containerd/containerd.pid)';
  await machine().shell(`kill -STOP ${containerd}`);
  t.teardown(async () => void (await machine().shell(`kill -CONT ${containerd}`)));
  signal(first, 'SIGTERM');
  await eventually(() => childrenOf(pidOf(holder)!).length > 0, 'the fuse is armed');
  await machine().shell('ip link set pi1 down');
  await holder.errorLine(/still starting container/);
  await machine().shell(`kill -CONT ${containerd}`);
  t.is((await holder.ended).code, 75);
  await eventually(async () => !(await isRunning('pi1')), 'the container has ended');
});

test.serial(
  'docker restart keeps the lock, and a standby stops a container that someone else starts',
  async (t) => {
    const { name, holder, standby, runsOn, history, isRunning } = await holderAndStandby(t, POLITE);
    await machine().shell(`docker restart ${name}-pi1`);
    await runsOn('pi1');
    t.deepEqual(history(), ['pi1', 'pi1 stops', 'pi1']);
    await machine().shell(`docker update --restart always ${name}-pi2; docker start ${name}-pi2`);
    await standby.errorLine(/^Stopping container .*, because this node does not hold the lock$/);
    await standby.errorLine(/^Warning: .* restart policy "always"/);
    t.false(await isRunning('pi2'));
    t.false(holder.hasEnded);
    signal(standby, 'SIGTERM');
    await standby.ended;
    signal(holder, 'SIGKILL');
    await eventually(async () => !(await isRunning('pi1')), 'the restarted container has ended');
  },
);

test.serial('a container that bramble could not stop in every case is refused, and left alone', async (t) => {
  const { name, elect, arguments_, isRunning, runsOn } = await createService(
    t,
    POLITE,
    '--restart unless-stopped',
  );
  const refusal = async (running: Running): Promise<string> => {
    const { code, stderr } = await running.ended;
    t.is(code, 78, stderr);
    return stderr;
  };
  const electWith = (container: string, ...prefix: string[]): Running =>
    start(t, 'pi1', [...prefix, ...BRAMBLE, 'elect', name, '--container', container]);
  await machine().shell(`docker start ${name}-pi1; docker create --name once --rm service sh`);
  const remedy = /policy "unless-stopped" .*: (docker update .*)/.exec(await refusal(elect('pi1')))?.[1];
  t.true(await isRunning('pi1'));
  await machine().shell(remedy!);
  t.regex(await refusal(electWith('once')), /without --rm/);
  t.regex(await refusal(electWith('missing')), /no container has that name/);
  const idPrefix = (await machine().shell(`docker inspect --format '{{.Id}}' ${name}-pi1`)).slice(0, 4);
  t.regex(await refusal(electWith(idPrefix)), /no container has that name/);
  t.regex(await refusal(elect('pi1', [], { DOCKER_HOST: 'tcp://192.168.1.100:2375' })), /remote engine/);
  t.regex(await refusal(elect('pi1', [], { DOCKER_HOST: 'unix:///run/none.sock' })), /is not running/);
  const renamed = ['unshare', '--uts', 'sh', '-c', 'hostname laptop; exec "$@"', '-'];
  t.regex(await refusal(electWith(`${name}-pi1`, ...renamed)), /runs on another machine/);
  t.regex(await refusal(electWith(`${name}-pi1`, 'setpriv', '--bounding-set=-kill')), /with sudo/);
  t.true(await isRunning('pi1'));

  await elect('pi1').errorLine(/^Stopping container/);
  await runsOn('pi1');
  t.regex(
    await refusal(start(t, 'pi1', [...BRAMBLE, 'elect', 'other', ...arguments_('pi1')])),
    /another bramble/,
  );
});

test.serial(
  'a container that cannot start leaves the lock to a standby, with the engine’s reason',
  async (t) => {
    const { elect } = await createService(t, POLITE, '--entrypoint /missing');
    const { code, stderr } = await elect('pi1').ended;
    t.is(code, 126);
    t.regex(stderr, /^Cannot run container \S+: the Docker engine refused: .*\/missing/);
  },
);

test.serial('vip: the container follows the address to the preferred node', async (t) => {
  const { arguments_, runsOn, history } = await createService(t, POLITE);
  const preference = ['--prefer', 'pi2', '--prefer-after', '1s'];
  const vip = (node: Node): Running =>
    start(t, node, [
      ...BRAMBLE,
      'vip',
      '192.168.1.53',
      '--client-name',
      node,
      ...preference,
      ...arguments_(node),
      '--',
    ]);
  vip('pi1');
  await runsOn('pi1');
  const preferred = vip('pi2');
  await runsOn('pi2');
  t.regex(await machine().shell('ip -n pi2 address'), /192\.168\.1\.53/);
  signal(preferred, 'SIGTERM');
  await runsOn('pi1');
  t.deepEqual(history(), ['pi1', 'pi1 stops', 'pi2', 'pi2 stops', 'pi1']);
});

test.serial('a container is paused while its folder is read', async (t) => {
  const script = 'trap exit USR1; cd /shared; while :; do echo >>first; echo >>second; done';
  const { name, folder, elect } = await createService(t, script);
  const bramble = (...args: string[]) => start(t, 'pi2', [...BRAMBLE, ...args]).ended;
  t.is((await bramble('folder', 'init', name, folder)).code, 0);
  const holder = elect('pi1', ['--folder', folder, '--save-interval', '200ms']);
  const saved = new Set<number>();
  await eventually(async () => {
    const copy = temporaryFolder(t);
    await bramble('folder', 'export', name, copy);
    const size = (file: string): number => statSync(join(copy, file), { throwIfNoEntry: false })?.size ?? 0;
    t.true([0, 1].includes(size('first') - size('second')), 'both files are from the same moment');
    return saved.add(size('first')).size > 3;
  }, 'several saves have been read');
  signal(holder, 'SIGTERM');
  t.is((await holder.ended).code, 143);
});

test.serial(
  'a container gets its own stop timeout, even beyond the TTL, and a kill is reported',
  async (t) => {
    const slow = POLITE.replace(`'echo`, `'sleep 6; echo`);
    const { elect, runsOn, history, hasStandby } = await createService(t, slow, '--stop-timeout 60');
    const holder = elect('pi1');
    await runsOn('pi1');
    const standby = elect('pi2', ['--stop-timeout', '500ms']);
    await hasStandby();
    signal(holder, 'SIGTERM');
    t.like(await holder.ended, { code: 143, stderr: '' });
    await runsOn('pi2');
    signal(standby, 'SIGTERM');
    t.regex((await standby.ended).stderr, /did not stop in time, so it was killed/);
    t.deepEqual(history(), ['pi1', 'pi1 stops', 'pi2']);
  },
);

test.serial('a standby without its container is not ready until it has one again', async (t) => {
  const { name, elect, runsOn, hasStandby, history } = await createService(t, POLITE.replace('USR1', 'USR2'));
  const holder = elect('pi1', ['--stop-signal', 'USR2']);
  await runsOn('pi1');
  await machine().shell(`docker rename ${name}-pi2 ${name}-gone`);
  elect('pi2', ['--client-name', 'pi2'], { BRAMBLE_UNIT: `bramble-failover@${name}.service` });
  const status = async () => `${(await start(t, 'pi2', [...BRAMBLE, 'status']).ended).stdout}`;
  await eventually(
    async () => /pi2 is not ready: .* no container has that name/.test(await status()),
    'a report',
  );
  await machine().shell(`docker rename ${name}-gone ${name}-pi2`);
  await hasStandby();
  signal(holder, 'SIGTERM');
  await runsOn('pi2');
  t.deepEqual(history(), ['pi1', 'pi1 stops', 'pi2']);
});

test.serial('status reports a standby whose container lacks the folder, until it is recreated', async (t) => {
  const { name, folder, elect, runsOn, hasStandby } = await createService(t, POLITE, '-v notes:/data');
  const bramble = async (...args: string[]) =>
    `${(await start(t, 'pi2', [...BRAMBLE, ...args]).ended).stdout}`;
  await bramble('folder', 'init', name, folder);
  elect('pi1', ['--folder', folder, '--client-name', 'pi1']);
  await runsOn('pi1');
  const other = temporaryFolder(t);
  const standby = elect('pi2', ['--folder', other, '--client-name', 'pi2']);
  await standby.errorLine(
    /^Warning: .* does not mount .*; it writes to \S+ at \/shared, volume notes at \/data$/,
  );
  await hasStandby();
  const problems = async (): Promise<string> =>
    JSON.parse(await bramble('status', '--json'))
      .services.find((row: { name: string }) => row.name === name)
      .problems.join();
  await eventually(async () => /^on pi2, container \S+ does not mount/.test(await problems()), 'a report');
  await machine().shell(`docker rm ${name}-pi2; docker volume create -o type=none -o o=bind -o device=${other} bound
    docker run --detach --name ${name}-pi2 --network none -v bound:/data service sleep 600`);
  await standby.errorLine(/^Stopping container/);
  await eventually(async () => (await problems()) === '', 'the report ends');
  t.false(standby.hasEnded);
});

test.serial('a restore translates only the owner as which this node’s container runs', async (t) => {
  const [first, second] = [temporaryFolder(t), temporaryFolder(t)];
  await machine().shell(
    `cp /etc/passwd /run/passwd; cd ${first}; touch image host; chown 4101 image; chown 4201 host`,
  );
  t.teardown(async () => void (await machine().shell('cp /run/passwd /etc/passwd')));
  await start(t, 'pi1', [...BRAMBLE, 'folder', 'init', 'owners', first]).ended;
  for (const [n, folder] of [
    [1, first],
    [2, second],
  ] as const) {
    await machine().shell(`printf 'printer:x:410${n}:1::/:\\nkeeper:x:420${n}:1::/:\\n' | cat /run/passwd - >/etc/passwd
      docker create --name owners${n} --network none --user 420${n} -v ${folder}:/data service sleep 0`);
    const flags = ['--container', `owners${n}`, '--folder', folder];
    t.like(await start(t, 'pi1', [...BRAMBLE, 'elect', 'owners', ...flags]).ended, { code: 0 });
  }
  t.deepEqual(
    ['image', 'host'].map((file) => statSync(join(second, file)).uid),
    [4101, 4202],
  );
});

test.serial('a unit that starts stops a container that its restart policy has started', async (t) => {
  const { name, elect, runsOn, history, isRunning } = await createService(t, POLITE, '--restart always');
  await machine().shell(`docker start ${name}-pi1`);
  await runsOn('pi1');
  elect('pi1', [], { BRAMBLE_UNIT: `bramble-failover@${name}.service` });
  await eventually(async () => !(await isRunning('pi1')), 'the container has ended');
  t.deepEqual(history(), ['pi1', 'pi1 stops']);
});
