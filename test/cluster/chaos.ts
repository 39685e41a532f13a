// Three real servers behind relays, under a recorded workload. Leaders are killed, paused past their leases and
// asymmetrically partitioned. Afterwards `bramble check` verifies the history, and the log files are compared with it.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { bramble, eventually, temporaryFolder } from '../support/processes.ts';
import { type Append, LOGS, RecordedWork } from '../support/recorded-work.ts';

const CLIENTS = 6;
/** Longer than the default lease of two seconds. */
const PAUSE_MS = 2_300;

export interface Faults {
  readonly kills: number;
  readonly pauses: number;
  readonly cuts: number;
}

interface Scenario {
  readonly cluster: Cluster;
  readonly client: Client;
  readonly work: RecordedWork;
}

export async function chaos(t: ExecutionContext, faults: Faults): Promise<void> {
  const cluster = await Cluster.start(t, 3, { relayed: true });
  const client = await cluster.connect();
  await cluster.leader(client);
  const path = join(temporaryFolder(t), 'history.jsonl');
  const clients = await Promise.all(Array.from({ length: CLIENTS }, () => cluster.connect(10_000)));
  const work = await RecordedWork.start(t, path, clients as [Client, ...Client[]]);
  const scenario = { cluster, client, work };
  const times = {
    'kill -9 of the leader': await repeat(faults.kills, () => kill(scenario)),
    'SIGSTOP of the leader': await repeat(faults.pauses, () => pause(scenario)),
    'a one-way cut': await repeat(faults.cuts, (round) => cut(scenario, round)),
  };
  await work.stop();
  for (const [fault, ms] of Object.entries(times)) {
    t.log(`after ${fault}, the next acknowledged write, ${ms.length} times: ${distribution(ms)}`);
  }
  const { code, stdout, stderr } = await bramble(t, ['check', path]);
  t.is(code, 0, `${stdout}${stderr}`);
  t.log(stdout.toString().trim().split('\n')[0]);
  const { done, refused, unknown } = work.counts;
  t.log(`${done} operations done, ${refused} refused, ${unknown} unknown`);
  await compareFiles(t, scenario);
}

async function repeat(times: number, round: (round: number) => Promise<number>): Promise<number[]> {
  const results: number[] = [];
  for (let count = 0; count < times; count++) results.push(await round(count));
  return results;
}

/** Waits until all three servers take part and the clients make progress. */
async function settled({ cluster, client, work }: Scenario): Promise<Member> {
  await cluster.until(client, 'all servers take part', ({ leader, members }) => {
    const newest = Math.max(...members.map((member) => member.commitIndex));
    const near = members.every((one) => one.reachable && newest - one.appliedIndex < 100);
    return leader !== null && members.length === 3 && near;
  });
  await work.nextWrite();
  return cluster.leader(client);
}

async function kill(scenario: Scenario): Promise<number> {
  const leader = await settled(scenario);
  leader.running?.kill('SIGKILL');
  const ms = await scenario.work.nextWrite();
  await leader.running?.ended;
  await scenario.cluster.launch(leader);
  return ms;
}

async function pause(scenario: Scenario): Promise<number> {
  const leader = await settled(scenario);
  leader.running?.kill('SIGSTOP');
  const [ms] = await Promise.all([scenario.work.nextWrite(), sleep(PAUSE_MS)]);
  leader.running?.kill('SIGCONT');
  return ms;
}

/**
 * Partitions one direction, depending on the round: all messages from the leader, all to it, or those to one follower.
 */
async function cut(scenario: Scenario, round: number): Promise<number> {
  const { cluster, work } = scenario;
  const leader = await settled(scenario);
  const others = cluster.members.filter((member) => member !== leader);
  for (const other of round % 3 === 2 ? others.slice(1) : others) {
    if (round % 3 === 1) cluster.cut(other, leader);
    else cluster.cut(leader, other);
  }
  const [ms] = await Promise.all([work.nextWrite(), sleep(1_000)]);
  cluster.heal();
  return ms;
}

function distribution(ms: readonly number[]): string {
  const sorted = [...ms].sort((a, b) => a - b).map(Math.round);
  const at = (part: number) => sorted[Math.min(sorted.length - 1, Math.floor(part * sorted.length))] ?? 0;
  return `least ${at(0)} ms, median ${at(0.5)}, p90 ${at(0.9)}, p99 ${at(0.99)}, most ${at(1)}`;
}

/** Checks that the plain files are the same everywhere, and hold the acknowledged records in offset order. */
async function compareFiles(t: ExecutionContext, { cluster, client, work }: Scenario): Promise<void> {
  for (const log of LOGS) {
    const { records } = await client.read(log, { limit: 1_000_000 });
    const text = records.map((record) => record.text).join('');
    const appended = work.appended.get(log) as readonly Append[];
    const misplaced = appended.filter(({ data, offset }) => records[offset]?.text !== data);
    t.deepEqual(misplaced, [], `${log}: each acknowledged record is at its offset`);
    t.true(records.length - appended.length <= work.counts.unknown, `${log}: nothing else is there`);
    for (const { id, dataDir } of cluster.members) {
      const path = join(dataDir, 'files', log);
      const isSame = () => existsSync(path) && readFileSync(path, 'utf8') === text;
      await eventually(isSame, `the file ${log} of ${id} holds the log's records and nothing else`);
    }
  }
  t.log(`the plain files of ${LOGS.join(', ')} are the same on every server, and are what was acknowledged`);
}
