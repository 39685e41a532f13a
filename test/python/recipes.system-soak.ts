// Python processes use every recipe, while the active ones, their gateways and the leader are killed and paused.

import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { Cluster } from '../support/cluster.ts';
import { Fleet } from '../support/gateways.ts';
import { eventually, type Running, startProgram } from '../support/processes.ts';
import { pythonFolder } from '../support/python.ts';

/** The lock of each role. `failover` is an election whose candidates have a wait limit. */
const LOCKS = {
  job: 'job.once',
  failover: 'failover',
  election: 'election',
  consumer: 'input.consumer.copy',
  service: 'service.service',
};
const ROLES = Object.keys(LOCKS) as (keyof typeof LOCKS)[];
const EXCLUSIVE = ROLES.filter((role) => role !== 'service');
/** More than the TTL, and than an observer's timeout. */
const PAUSE_MS = 3_500;

interface Line {
  readonly event: 'active' | 'succeeded' | 'state';
  readonly at: number;
  readonly token: number;
  readonly period: string;
  readonly known: boolean;
  readonly pids: readonly string[];
}

class Users {
  readonly all: { readonly role: string; readonly running: Running }[] = [];
  readonly #admin: Client;
  readonly #launch: (role: string) => Running;

  constructor(admin: Client, launch: (role: string) => Running) {
    this.#admin = admin;
    this.#launch = launch;
    for (const role of [...ROLES, ...ROLES, 'observer', 'watcher']) this.start(role);
  }

  start(role: string): void {
    this.all.push({ role, running: this.#launch(role) });
  }

  #of(role: string): Running[] {
    return this.all.filter((user) => user.role === role).map(({ running }) => running);
  }

  lines(role: string, event: Line['event']): Line[] {
    const texts = this.#of(role).flatMap(({ stdout }) => stdout.split('\n').slice(0, -1));
    return texts.map((text) => JSON.parse(text) as Line).filter((line) => line.event === event);
  }

  /** Sends a signal to the process that holds the role's lock. */
  async signalActive(role: keyof typeof LOCKS, signal: NodeJS.Signals): Promise<Running> {
    let active: Running | undefined;
    await eventually(async () => {
      const lock = (await this.#admin.locks.list()).find((each) => each.lock === LOCKS[role]);
      active = this.#of(role).find(({ pid }) => String(pid) === lock?.grants[0]?.client);
      return active !== undefined;
    }, `an active ${role}`);
    active?.kill(signal);
    return active as Running;
  }

  /** Waits until every recipe makes progress, and the observers know the truth without the `paused` processes. */
  async recover(paused: readonly Running[] = []): Promise<void> {
    const counts = (): number[] => [
      this.lines('job', 'succeeded').length,
      ...EXCLUSIVE.map((role) => this.lines(role, 'active').length),
    ];
    const before = counts();
    const live = (role: string): string[] =>
      this.#of(role)
        .filter((running) => !running.hasEnded && !paused.includes(running))
        .map(({ pid }) => String(pid));
    await eventually(async () => {
      await this.#admin.append('input', String(performance.now()));
      await sleep(100);
      const failed = this.all.find(({ running }) => running.child.exitCode !== null);
      if (failed !== undefined) throw new Error(`A ${failed.role} failed: ${failed.running.stderr}`);
      const leader = (await this.#admin.elections.leader('election'))?.value ?? '';
      return (
        counts().every((count, at) => count > (before[at] as number) + 1) &&
        live('election').includes(leader) &&
        this.lines('observer', 'state').at(-1)?.pids[0] === leader &&
        this.lines('watcher', 'state').at(-1)?.pids.toSorted().join() === live('service').sort().join()
      );
    }, 'every recipe recovers');
  }
}

async function pause(targets: readonly Running[], during: () => Promise<unknown>): Promise<void> {
  for (const target of targets) target.kill('SIGSTOP');
  try {
    await Promise.all([sleep(PAUSE_MS), during()]);
  } finally {
    for (const target of targets) target.kill('SIGCONT');
  }
}

async function judge(t: ExecutionContext, admin: Client, users: Users): Promise<void> {
  const ascending = (a: number, b: number): number => a - b;
  for (const role of EXCLUSIVE) {
    const lines = users.lines(role, 'active').sort((a, b) => a.at - b.at);
    const tokens = lines.map(({ token }) => token);
    t.deepEqual(tokens, tokens.toSorted(ascending), `never two active: ${role}`);
    t.true(new Set(tokens).size >= 3, `it failed over: ${role}`);
  }
  const runs = users.lines('job', 'active');
  for (const { period, token } of users.lines('job', 'succeeded'))
    t.false(
      runs.some((run) => run.period === period && run.token > token),
      `no run after a success: ${period}`,
    );
  const observed = users.lines('observer', 'state').flatMap(({ token }) => token ?? []);
  t.deepEqual(observed, observed.toSorted(ascending), 'an observer never returns to an earlier leader');

  await eventually(
    async () => (await admin.consumers.list('input'))[0]?.lag === 0,
    'the consumer catches up',
  );
  const texts = async (log: string) =>
    (await admin.read(log, { limit: 10_000 })).records.map(({ text }) => text);
  const input = await texts('input');
  t.deepEqual(await texts('output'), input, 'each record is committed exactly once, in order');
  t.log(`${input.length} records; ${users.lines('job', 'succeeded').length} periods`);
}

test('the Python recipes keep their guarantees while processes, gateways and the leader fail', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const admin = await cluster.connect();
  const fleet = await Fleet.start(t, cluster.addresses, 2);
  for (const log of ['input', 'output']) await admin.logs.create(log);
  const environment = { PYTHONPATH: await pythonFolder(t, fleet.gateway(0)) };
  const program = join(import.meta.dirname, 'recipe_user.py');
  const users = new Users(admin, (role) =>
    startProgram(t, 'python3', [program, role, ...fleet.urls], { environment }),
  );
  await users.recover();

  const paused = await Promise.all(ROLES.map((role) => users.signalActive(role, 'SIGSTOP')));
  await pause(paused, () => users.recover(paused));
  await users.recover();
  await Promise.all(ROLES.map(async (role) => (await users.signalActive(role, 'SIGKILL')).ended));
  await users.recover();
  for (const role of ROLES) users.start(role);

  // A client keeps its gateway until that fails, so failing both in turn reaches every client.
  for (const at of [0, 1]) {
    await fleet.kill(at);
    await users.recover();
    await fleet.launch(at);
  }
  const gateways = [0, 1].map((at) => fleet.gateway(at).running);
  for (const gateway of gateways) await pause([gateway], () => users.recover());
  const isUnknown = (role: string): boolean => users.lines(role, 'state').at(-1)?.known === false;
  await pause(gateways, () => eventually(() => ['observer', 'watcher'].every(isUnknown), 'unknown states'));
  await users.recover();

  await pause([(await cluster.leader(admin)).running as Running], () => users.recover());
  await cluster.kill(await cluster.leader(admin));
  await users.recover();
  await judge(t, admin, users);
});
