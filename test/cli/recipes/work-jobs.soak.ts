// `bramble work` against a real server.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import {
  bramble,
  eventually,
  freePort,
  isRunning,
  jsonLines,
  type Running,
  sharedServer,
  startServer,
  temporaryFolder,
} from '../../support/processes.ts';

const server = sharedServer(test);

const run = async (line: string) => {
  const ended = await server().run(line.split(' '));
  return { ...ended, stdout: ended.stdout.toString() };
};

async function createLog(log: string, ...records: string[]): Promise<void> {
  await run(`log create ${log}`);
  await server().run(['append', log, '--lines'], { input: records.join('\n') });
}

const work = (log: string, script: string, ...flags: string[]): Running =>
  server().start(['work', log, '--name', 'q', ...flags, '--', 'sh', '-c', script]);

const parked = async (log: string) => jsonLines((await run(`work parked ${log} --name q --json`)).stdout);

/** Prints the attempt and the shell's process id, and then runs until it is terminated. */
const BLOCKING = 'trap "exit 0" TERM; echo $BRAMBLE_ATTEMPT $$; sleep 600 & wait';
const pidOf = async (worker: Running, attempt: number): Promise<number> =>
  Number((await worker.line(new RegExp(`^${attempt} `))).slice(2));

test.serial(
  'results are stored byte for byte, and failed jobs are parked, retried and dropped',
  async (t) => {
    await createLog('a', 'text', 'empty', 'bad', 'huge', 'slow');
    const script = `case $(cat /dev/stdin) in
    text) printf 'one\\n'; printf '\\377 %s' $BRAMBLE_LOG$BRAMBLE_QUEUE$BRAMBLE_OFFSET >/dev/stdout;;
    bad) echo first >&2; echo "no such frame" >/dev/stderr; exit 9;;
    huge) yes;;
    slow) echo stuck >&2; sleep 600;;
  esac`;
    const flags =
      '--results a.out --concurrency 5 --attempts 2 --retry-delay 10ms --time-limit 3s --no-follow';
    const waiting = run('work wait a --name q');
    const { code, stderr } = await work('a', script, ...flags.split(' ')).ended;
    t.is(code, 0, stderr);
    t.regex(stderr, /^no such frame$/m);
    t.regex(stderr, /^Job 2 of "a" will be retried: sh failed with exit code 9 \(attempt 1 of 2\)$/m);
    t.regex(stderr, /^Job 3 of "a" is parked: sh wrote more than 1047552 bytes to stdout$/m);
    t.deepEqual(
      (await server().run(['read', 'a.out', '--raw'])).stdout,
      Buffer.from('one\n\xff aq0', 'latin1'),
    );
    t.like(await waiting, { code: 1 });
    t.regex((await waiting).stderr, /3 jobs are parked; see bramble work parked a --name q/);
    const table = (await run('work parked a --name q')).stdout;
    t.regex(table, /^2 +failed +2 +9 +sh@\S+ +no such frame$/m);
    t.regex(table, /^4 +failed +2 +124 +sh@\S+ +the command exceeded its time limit$/m);
    t.regex(
      (await run('work parked a --name q --json')).stdout,
      /"stuck\\nthe command exceeded its time limit"/,
    );
    t.like(await run('work retry a 2 3 --name q'), { code: 0, stderr: 'Returned 2 jobs to queue "q".\n' });
    t.regex((await run('work list a')).stdout, /\na +q +2 +0 +1 +0 +ok\n$/);
    t.like(await run('work drop a --all --name q'), { code: 0, stderr: 'Dropped 1 job of queue "q".\n' });
    // Retries follow the order of parking, and the two jobs ran concurrently.
    t.regex((await work('a', 'cat', '--no-follow').ended).stdout.toString(), /^(bad\nhuge|huge\nbad)\n$/);
    t.like(await run('work wait a --name q'), { code: 0, stderr: 'Finished 5 jobs.\n' });
    t.is((await run('work delete a --name q')).code, 0);
  },
);

test.serial('SIGTERM returns all running jobs without an attempt, and a crash uses one', async (t) => {
  await createLog('b', 'one', 'two');
  const start = () => work('b', BLOCKING, '--concurrency', '3', '--attempts', '2');
  for (const [attempt, end] of [
    [1, 'SIGTERM'],
    [1, 'SIGKILL'],
    [2, 'the watcher'],
  ] as const) {
    const worker = start();
    const pids = (): number[] => [...worker.stdout.matchAll(/^\d (\d+)$/gm)].map(([, pid]) => Number(pid));
    // After a crash, a job has its last attempt alone.
    const count = attempt === 1 ? 2 : 1;
    await eventually(() => pids().length === count, 'the jobs run');
    t.regex(worker.stdout, new RegExp(`^(${attempt} \\d+\n){${count}}$`));
    const children = readFileSync(`/proc/${worker.pid}/task/${worker.pid}/children`, 'utf8');
    if (end === 'the watcher') process.kill(Number.parseInt(children, 10), 'SIGKILL');
    else worker.kill(end);
    t.is((await worker.ended).code, { SIGTERM: 0, SIGKILL: null, 'the watcher': 75 }[end]);
    t.false(pids().some(isRunning));
  }
  const last = await work('b', 'echo ran', '--no-follow').ended;
  t.regex(last.stderr, /^Job [01] of "b" is parked: its worker died or lost its lock$/m);
  t.like(await parked('b'), [{ cause: 'lost' }, undefined]);
  t.is(last.stdout.toString(), 'ran\n');
});

test.serial('with --finishes-work, a job whose CMD exits with 0 after SIGTERM is done', async (t) => {
  await createLog('c', 'one', 'two');
  const worker = work('c', BLOCKING, '--finishes-work');
  await pidOf(worker, 1);
  worker.kill('SIGTERM');
  t.is((await worker.ended).code, 0);
  t.regex((await run('work list c')).stdout, /\nc +q +1 +0 +0 +0 +ok\n$/);
});

test.serial('a lost lock stops CMD, and a suspended worker loses its job and later continues', async (t) => {
  await createLog('d', 'one');
  const worker = work('d', BLOCKING, '--ttl', '3s');
  const first = await pidOf(worker, 1);
  await run('lock release d:workers:q --force');
  const second = await pidOf(worker, 2);
  t.false(isRunning(first));
  worker.kill('SIGSTOP');
  t.is((await work('d', 'cat', '--no-follow').ended).stdout.toString(), 'one');
  t.false(isRunning(second));
  worker.kill('SIGCONT');
  await run('append d two');
  await eventually(() => worker.stdout.match(/^1 /gm)?.length === 2, 'the next job runs');
});

test.serial('a missing program or a gap ends the worker, and costs no job', async (t) => {
  await createLog('e', 'one', 'two');
  t.is((await run('work e --name q --attempts 1 -- ./no-such-program')).code, 127);
  t.regex((await run('work list e')).stdout, /\ne +q +2 +0 +0 +0 +ok\n$/);
  await run('append e three');
  await run('log trim e --before 2');
  const stopped = await work('e', 'cat').ended;
  t.is(stopped.code, 4);
  t.regex(stopped.stderr, /records 1 to 1 were trimmed unread; --skip-gaps continues/);
  const skipping = await work('e', 'cat', '--skip-gaps', '--no-follow').ended;
  t.is(skipping.stdout.toString(), 'three');
  t.regex(skipping.stderr, /^Job 0 of "e" is parked: its record was trimmed/m);
  t.is((await run('work retry e --all --name q')).code, 1);
});

test.serial(
  'a worker whose --results differs from a running one’s exits, and costs no attempt',
  async (t) => {
    await createLog('g', 'one', 'two');
    const first = work('g', 'echo blocked >&2; sleep 600', '--results', 'g.out');
    await first.errorLine(/^blocked$/);
    for (const flags of [[], ['--results', 'g.other']]) {
      const { code, stdout, stderr } = await work('g', 'cat', '--attempts', '1', ...flags).ended;
      t.deepEqual([code, stdout.length], [78, 0]);
      t.regex(
        stderr,
        /this worker has (no --results|--results g.other), but a running one has --results g.out/,
      );
    }
    first.kill('SIGTERM');
    await first.ended;
    const script = 'echo $(cat) $BRAMBLE_ATTEMPT';
    t.is((await work('g', script, '--results', 'g.other', '--no-follow').ended).code, 0);
    t.deepEqual((await run('read g.other')).stdout.trim().split('\n').sort(), ['one 1', 'two 1']);
  },
);

test.serial('a restored queue runs the jobs that had not ended, and keeps its parked ones', async (t) => {
  await createLog('f', 'done', 'bad', 'running', 'waiting');
  const script =
    'job=$(cat); [ $job != bad ] || exit 1; [ $job = done ] || { echo blocked >&2; sleep 600; }; echo $job';
  await work('f', script, '--results', 'f.out', '--attempts', '2', '--retry-delay', '0ms').errorLine(
    /^blocked$/,
  );
  const [file, dataDir] = ['backup', 'data'].map((name) => join(temporaryFolder(t), name)) as [
    string,
    string,
  ];
  await run(`backup ${file}`);
  const listen = `127.0.0.1:${await freePort()}`;
  await bramble(t, ['restore', file, '--data', dataDir, '--listen', listen]);
  const restored = await startServer(t, { dataDir, listen });
  t.is((await restored.run('work retry f 1 --name q'.split(' '))).code, 0);
  await restored.run([...'work f --name q --results f.out --no-follow -- sh -c'.split(' '), 'cat']);
  t.is((await restored.run(['read', 'f.out'])).stdout.toString(), 'done\nrunning\nbad\nwaiting\n');
});

test.serial('work list explains a throttled queue, whose state stays ok', async (t) => {
  await createLog('throttled', ...Array(300).fill('job'));
  const worker = work('throttled', 'exit 1', '--retry-delay', '50s');
  const list = () => run('work list throttled');
  await eventually(
    async () => /starts one job per second because its jobs fail/.test((await list()).stderr),
    'the queue is throttled',
  );
  t.regex((await list()).stdout, / ok\n$/);
  worker.kill('SIGTERM');
  await worker.ended;
});
