/** Short scripts for races that random faults produce about once in a hundred runs. */

import { BrambleError } from '../../core/base/errors.ts';
import { Client } from '../../core/client/client.ts';
import { APPEND_BYTES_MAX } from '../../core/raft/replication.ts';
import { decodeRequest } from '../../core/wire/client-codec.ts';
import type { ClientRequest } from '../../core/wire/client-messages.ts';
import type { ServerProcess } from '../world/server-process.ts';
import { CLIENT_HOST, type Stage } from './stage.ts';

/** Connects a client whose requests are held back while `isDelayed` accepts them, until `deliver` is called. */
function connectDelayed(stage: Stage) {
  const ports = stage.cluster.ports(stage.cluster.newLife(CLIENT_HOST));
  const send = ports.endpoint.send.bind(ports.endpoint);
  const delayed: (() => unknown)[] = [];
  const link = {
    client: new Client(ports),
    isDelayed: (_: ClientRequest): boolean => false,
    deliver(): void {
      if (delayed.length === 0) stage.runner.fail('no request was delayed');
      stage.recordFault('delayed-request');
      for (const sendNow of delayed) sendNow();
    },
  };
  ports.endpoint.send = (to, message, onOver) => {
    const request = decodeRequest(message);
    if (!request.ok || !link.isDelayed(request.value)) return send(to, message, onOver);
    const copy = message.slice();
    delayed.push(() => send(to, copy));
    onOver?.(true);
    return true;
  };
  return link;
}

const ignoreRefusal = (error: unknown): null => {
  if (!(error instanceof BrambleError)) throw error;
  return null;
};

/** The first attempt of a write arrives after its retry and a later write have succeeded. */
export async function delayFirstAttempt(stage: Stage): Promise<void> {
  const link = connectDelayed(stage);
  const { client } = link;
  await client.kv.put('key', 'first');
  link.isDelayed = ({ attempt }) => attempt === 1;
  await client.kv.put('key', 'delayed');
  link.isDelayed = () => false;
  for (let count = stage.prng.between(1, 4); count > 0; count--) await client.kv.put('key', 'last');
  link.deliver();
  await stage.pause(500);
  const { revision } = await client.kv.put('other', 'value');
  const entry = await client.kv.get('key');
  if (entry?.revision !== revision - 1 || entry.value !== 'last')
    stage.runner.fail('a delayed write is executed twice');
}

/** An acquire arrives after its own cancellation. */
export async function overtakeAcquire(stage: Stage): Promise<void> {
  const link = connectDelayed(stage);
  await link.client.kv.put('key', 'value');
  await stage.connect().client.lock('lock');
  link.isDelayed = ({ body }) => body.type === 'operation' && body.operation.type === 'acquire';
  const controller = new AbortController();
  void link.client.lock('lock', { signal: controller.signal }).catch(() => {});
  await stage.pause(5);
  controller.abort();
  await stage.pause(200);
  link.deliver();
  await stage.pause(200);
  if (stage.cluster.leader!.server!.inside.machine.lock('lock')?.waiters.length !== 0)
    stage.runner.fail('a cancelled acquire waits for the lock');
}

/** Clients with different limits try a semaphore. It admits one only if that breaks nobody's limit. */
export async function mixSemaphoreLimits(stage: Stage): Promise<void> {
  const { client } = stage.connect();
  for (let round = 0; round < 20; round++) {
    const limits: number[] = [];
    for (let count = 0; count < 5; count++) {
      const slots = stage.prng.between(1, 5);
      const handle = await client.lock(`pool-${round}`, { slots, try: true }).catch(ignoreRefusal);
      if (handle !== null) limits.push(slots);
      if (limits.length > Math.min(...limits))
        stage.runner.fail(`a semaphore has holders with the limits ${limits}`);
    }
  }
}

/** An isolated leader appends a membership change, which the next leader overwrites. */
export async function overwriteConfiguration(stage: Stage): Promise<void> {
  const { cluster, prng } = stage;
  const leader = cluster.leader!;
  const { client, life } = stage.connect({ servers: [leader.address] });
  await client.kv.put('key', 'value');
  const members = (): number => leader.raft!.configuration.members.length;
  const isChanged = (): boolean => members() < cluster.servers.length;
  await stage.pause(1_000);
  stage.recordFault('isolate', leader.node);
  cluster.network.filter = ({ from, to }) =>
    !isChanged() || (from !== leader.address && to !== leader.address);
  const removed = prng.pick(cluster.servers.filter((server) => server !== leader));
  void client.members.remove(removed.node).catch(ignoreRefusal);
  await stage.require('the leader appends the change', 5_000, stage.until(isChanged, 1));
  life.dead = true;
  await stage.until(() => cluster.leader !== null && cluster.leader !== leader);
  cluster.network.filter = null;
  await stage.require(
    'the old leader forgets the change',
    5_000,
    stage.until(() => !isChanged()),
  );
}

/** Calls `check` after each event of a running server. */
function afterEvents({ life }: ServerProcess, check: () => void): void {
  const { afterEvent } = life!;
  life!.afterEvent = () => {
    afterEvent();
    check();
  };
}

/** A follower that lacks committed entries is the first to ask for pre-votes. It must never start a term. */
export async function campaignWithOutdatedLog(stage: Stage): Promise<void> {
  const { cluster, prng, runner } = stage;
  const leader = cluster.leader!;
  const outdated = prng.pick(cluster.servers.filter((server) => server !== leader));
  const others = cluster.servers.filter((server) => server !== outdated);
  stage.recordFault('isolate', outdated.node);
  const reconnect = cluster.isolate(outdated.host);
  await stage.connect().client.kv.put('key', 'value');
  await stage.pause(100);
  afterEvents(outdated, () => {
    if (outdated.raft?.role === 'candidate')
      runner.fail(`${outdated.node} wins a pre-vote with an outdated log`);
  });
  leader.kill();
  // The others wait for an election, and reach only the outdated server.
  const heal = cluster.network.block(others, others);
  await stage.pause(prng.between(1_000, 2_000));
  reconnect();
  await stage.pause(1_000);
  heal();
  await stage.require(
    'a successor serves',
    5_000,
    stage.until(() => cluster.leader !== null),
  );
}

/** The next leader inherits more uncommitted entries than one append carries. Only its own entry may commit them. */
export async function inheritUncommittedEntries(stage: Stage): Promise<void> {
  const { cluster, prng, runner } = stage;
  const leader = cluster.leader!;
  const heir = prng.pick(cluster.servers.filter((server) => server !== leader));
  const others = cluster.servers.filter((server) => server !== leader && server !== heir);
  const { client, life } = stage.connect();
  await client.logs.create('log');
  stage.recordFault('crash-after-partial-partition', leader.node);
  cluster.network.block([leader], others);
  heir.disk.stalledUntil = stage.now + 150;
  const { lastIndex } = heir.raft!.log;
  for (let count = 0; count < 2; count++)
    void client.append('log', new Uint8Array(APPEND_BYTES_MAX)).catch(ignoreRefusal);
  await stage.pause(100);
  life.dead = true;
  leader.kill();
  runner.log?.(`${heir.node} has ${heir.raft!.log.lastIndex - lastIndex} uncommitted entries`);
  afterEvents(heir, () => {
    const { role, commitIndex, log, term } = heir.raft!;
    if (role === 'leader' && commitIndex > lastIndex && log.term(commitIndex) !== term)
      runner.fail(`${heir.node} commits an entry of an earlier term by counting replicas`);
  });
  await stage.require(
    'a successor serves',
    10_000,
    stage.until(() => cluster.leader !== null),
  );
}
