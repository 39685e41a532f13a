// `bramble lab --smoke`, and every scenario of `bramble chaos` against one running lab.

import test from 'ava';
import {
  bramble,
  eventually,
  isAlive,
  jsonLines,
  type Running,
  startBramble,
  temporaryFolder,
} from '../support/processes.ts';

interface Verdict {
  readonly event: string;
  readonly passed: boolean;
  readonly counts: { readonly ok: number; readonly unknown: number };
  readonly faults: readonly { readonly what: string; readonly stillMs: number | null }[];
}

function verdictOf(stdout: Buffer): Verdict {
  return JSON.parse(stdout.toString().trim().split('\n').at(-1) as string) as Verdict;
}

function shown(name: string, { counts, faults }: Verdict): string {
  const still = Math.round(Math.max(0, ...faults.map(({ stillMs }) => stillMs ?? 0)));
  return `${name}: ${counts.ok} operations, ${counts.unknown} unknown, ${faults.length} faults, no write for ${still} ms at most`;
}

test.serial('lab --smoke: injects one fault of each kind, and the run passes', async (t) => {
  const ended = await bramble(t, ['lab', '--smoke', '--json']);
  const verdict = verdictOf(ended.stdout);
  t.is(ended.code, 0, ended.stdout.toString() + ended.stderr);
  t.like(verdict, { event: 'verdict', passed: true });
  // Eleven kinds, and the paused holder.
  t.is(verdict.faults.length, 12);
  t.log(shown('smoke', verdict));
});

async function startLab(t: Parameters<typeof startBramble>[0], folder: string): Promise<Running> {
  const lab = startBramble(t, ['lab', '--dir', 'lab', '--no-workload', '--json'], { folder });
  await lab.line(/^\{"servers"/);
  return lab;
}

test.serial('chaos: every scenario passes against a running lab', async (t) => {
  const folder = temporaryFolder(t);
  const lab = await startLab(t, folder);
  const listed = await bramble(t, ['chaos', '--list', '--json']);
  const names = jsonLines<{ name: string }>(listed.stdout).map(({ name }) => name);
  for (const name of names.filter((each) => each !== 'smoke')) {
    const args = ['chaos', name, '--dir', 'lab', '--duration', '1s', '--seed', '1', '--json'];
    const ended = await bramble(t, args, { folder });
    t.is(ended.code, 0, `${name}: ${ended.stdout.toString()}${ended.stderr}`);
    t.log(shown(name, verdictOf(ended.stdout)));
  }
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});

test.serial('chaos: Ctrl-C ends its faults', async (t) => {
  const folder = temporaryFolder(t);
  const lab = await startLab(t, folder);
  const { agents, servers } = JSON.parse(await lab.line(/^\{"servers"/)) as {
    agents: readonly { url: string }[];
    servers: readonly { pid: number }[];
  };
  const chaos = startBramble(t, ['chaos', 'majority-lost', '--dir', 'lab', '--seed', '1', '--json'], {
    folder,
  });
  const faults = async (): Promise<number> => {
    const answers = await Promise.all(agents.map(({ url }) => fetch(`${url}/api/faults?here=1`)));
    const bodies = await Promise.all(
      answers.map((answer) => answer.json() as Promise<{ faults: unknown[] }>),
    );
    return bodies.flatMap((body) => body.faults).length;
  };
  await eventually(async () => (await faults()) > 0, 'a fault is active');
  chaos.kill('SIGINT');
  t.is((await chaos.ended).code, 130);
  t.is(await faults(), 0);
  t.true(servers.every(({ pid }) => isAlive(pid)));
  lab.kill('SIGINT');
  t.is((await lab.ended).code, 0);
});
