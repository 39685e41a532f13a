// What goes into `bramble work` and what comes out: lists, results and messages.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import test from 'ava';
import { eventually, jsonLines, type Running, sharedServer } from '../../support/processes.ts';

const server = sharedServer(test);

async function run(line: string) {
  const ended = await server().run(line.split(' '));
  return { ...ended, stdout: ended.stdout.toString() };
}

async function submit(log: string, input: string | Buffer): Promise<void> {
  await run(`log create ${log}`);
  await server().run(['append', log, '--text'], { input });
}

const work = (line: string, script: string): Running =>
  server().start(['work', ...line.split(' '), '--', 'bash', '-c', script]);

test.serial(
  'the recipe’s example, on a list from Windows and with a killed worker, prints what a loop does',
  async (t) => {
    const recipe = readFileSync(new URL('../../../docs/recipes/work-queue.md', import.meta.url), 'utf8');
    const script = /# square\.sh\n[^`]*/.exec(recipe)?.[0] as string;
    const flags = /\$ bramble work (numbers .*?) -- /.exec(recipe)?.[1] as string;
    const lines = Array.from({ length: 40 }, (_, at) => String(40 - at));
    await submit('numbers', Buffer.from(`\ufeff${lines.join('\r\n')}\r\n\r\n`));
    const doomed = work(flags, `[ $BRAMBLE_OFFSET -lt 9 ] || { echo busy >&2; sleep 600; }\n${script}`);
    await doomed.errorLine(/^busy$/);
    work(flags, script);
    doomed.kill('SIGKILL');
    const loop = execFileSync('sh', ['-c', 'for n; do echo $n | sh -c "$0"; done', script, ...lines]);
    t.like(await run('work wait numbers --name square --print squares'), {
      code: 0,
      stdout: loop.toString(),
    });
  },
);

test.serial(
  'late output is part of a result, and an attempt fails while a background process has its stdout',
  async (t) => {
    await submit('a', 'late\ndaemon\nempty\nbad\ndetached');
    const script = `case $(cat) in
    late) echo heading; exec > >(sleep 0.5; tr a-z A-Z); echo body;;
    daemon) echo started; sleep 600 & ;;
    bad) exit 1;;
    detached) echo started; sleep 600 >/dev/null & ;;
  esac`;
    const { stderr } = await work(
      'a --name q --results a.out --tag --attempts 1 --concurrency 4 --no-follow',
      script,
    ).ended;
    t.deepEqual(stderr.match(/Job \d(?= of "a" is parked: .* kept its stdout open)/g), ['Job 1']);
    const printed = await run('work wait a --name q --print a.out --json');
    t.is(printed.code, 1);
    t.deepEqual(jsonLines(printed.stdout), [
      { log: 'a', queue: 'q', offset: 0, data: 'heading\nBODY\n' },
      { log: 'a', queue: 'q', offset: 2, data: '' },
      { log: 'a', queue: 'q', offset: 4, data: 'started\n' },
    ]);
    t.regex(
      (await run('work wait a --name q --print a')).stderr,
      /5 jobs are without a tagged result in "a"/,
    );
  },
);

test.serial('without --results, a background process that keeps the output open fails no job', async (t) => {
  await submit('e', 'one');
  const script = 'while kill -0 $PPID; do sleep 0.1; done >/dev/null 3>&2 2>/dev/null &';
  await work('e --name q --attempts 1 --time-limit 2s --no-follow', script).ended;
  t.like(await run('work wait e --name q'), { code: 0 });
});

for (const [log, flags] of [
  ['d', ''],
  ['f', ' --finishes-work'],
] as const)
  test.serial(
    `a stop that also ends a filter returns the job, and commits no part of its output${flags}`,
    async (t) => {
      await submit(log, 'one');
      const script = 'echo heading; (while kill -0 $$; do sleep 0.1; done; kill $PPID) 2>/dev/null &';
      const { stderr } = await work(`${log} --name q --results ${log}.out${flags}`, script).ended;
      t.regex(stderr, /job 0 of "." will run again/);
      t.like(await run(`read ${log}.out`), { code: 0, stdout: '' });
    },
  );

test.serial('a mistyped queue, skipped jobs and a queue that feeds itself are reported', async (t) => {
  await submit('b', 'one');
  const { stderr } = await work('b --name q --results b --from end --no-follow', 'cat').ended;
  t.regex(stderr, /each result becomes a new job of "b"/);
  const mistyped = server().start('work wait b --name qq'.split(' '));
  t.like(await run('work wait b --name q --from 0'), {
    code: 1,
    stderr: 'The batch has ended, but 1 job is older than the queue, and never ran\n',
  });
  await mistyped.errorLine(/"qq" of "b" does not exist.* these queues: q\./);
});

test.serial('a worker whose processes were all paused continues with a new lock', async (t) => {
  await submit('c', 'one');
  const worker = work(
    'c --name q --ttl 3s',
    'echo attempt $BRAMBLE_ATTEMPT; [ $BRAMBLE_ATTEMPT != 1 ] || exec sleep 600',
  );
  await worker.line(/attempt 1/);
  const children = (): number[] =>
    readFileSync(`/proc/${worker.pid}/task/${worker.pid}/children`, 'utf8').trim().split(' ').map(Number);
  const paused = children();
  for (const pid of [worker.pid, ...paused]) process.kill(pid, 'SIGSTOP');
  await eventually(
    async () => /\nc +q +1 +0 +0 +0 /.test((await run('work list c')).stdout),
    'the lock expires',
  );
  // The wrapper resumes first, and so kills the job itself.
  worker.kill('SIGCONT');
  await eventually(() => children().length < paused.length, 'the job is killed');
  for (const pid of children()) process.kill(pid, 'SIGCONT');
  await worker.line(/attempt 2/);
  t.like(await run('work wait c --name q'), { code: 0 });
  t.false(worker.hasEnded);
});
