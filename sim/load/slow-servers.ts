/** More clients than the servers' CPUs can serve. Each must wait longer, but together they must get as much done. */

import type { Client } from '../../core/client/client.ts';
import { LoadStage } from './stage.ts';

/** This many busy clients saturate a leader. */
const SATURATING_CLIENTS = 12;
/** The fraction of the earlier rate that must remain under overload, and return after it. */
const KEPT_FRACTION = 0.8;
/** The clients and servers adapt to a change of the load within this time. */
const SETTLE_MS = 1_000;
/** A new client has also fetched the list of members after this time. */
const CONNECTED_MS = 2_500;

interface Workload {
  readonly name: string;
  readonly operation: (client: Client, number: number) => Promise<unknown>;
  /** The requests that one operation needs. */
  readonly requests: number;
}

const LOCK_CYCLES: Workload = {
  name: 'lock cycles',
  operation: async (client, number) => (await client.lock(`lock-${number}`)).release(),
  requests: 2,
};
const READS: Workload = { name: 'reads', operation: (client) => client.kv.get('key'), requests: 1 };
const APPENDS: Workload = { name: 'appends', operation: (client) => client.append('log', 'x'), requests: 1 };

interface Rate {
  readonly perSecond: number;
  /** The datagrams that clients send for one operation. */
  readonly datagrams: number;
}

/** Separate clients, each of which repeats an operation as fast as it can. */
class Crowd {
  readonly #stage: LoadStage;
  readonly #workload: Workload;
  readonly #clients: Client[] = [];
  #size = 0;
  #completed = 0;

  constructor(stage: LoadStage, workload: Workload) {
    this.#stage = stage;
    this.#workload = workload;
  }

  /** Connects clients, which stay idle until the crowd grows. */
  async connect(count: number): Promise<void> {
    while (this.#clients.length < count) {
      const client = this.#stage.newClient();
      if (this.#clients.length === 0) await client.logs.create('log');
      await client.kv.put('key', 'value');
      this.#clients.push(client);
    }
    await this.#stage.pause(CONNECTED_MS);
  }

  /** Starts further clients, evenly over `withinMs`. */
  async grow(size: number, withinMs: number): Promise<void> {
    for (
      const apartMs = withinMs / (size - this.#size);
      this.#size < size;
      await this.#stage.pause(apartMs)
    ) {
      const number = this.#size++;
      const work = async (): Promise<void> => {
        await this.#workload.operation(this.#clients[number]!, number);
        this.#completed += 1;
      };
      void this.#stage.repeat(work, () => number < this.#size);
    }
  }

  /** The other clients stop after their current operation. */
  shrink(size: number): void {
    this.#size = size;
  }

  async measure(forMs: number): Promise<Rate> {
    const { network, addresses } = this.#stage.cluster;
    await this.#stage.pause(SETTLE_MS);
    let datagrams = 0;
    network.onSent = (_, { from }) => {
      if (!addresses.includes(from)) datagrams += 1;
    };
    const before = this.#completed;
    await this.#stage.pause(forMs);
    network.onSent = null;
    const completed = this.#completed - before;
    return { perSecond: (1_000 * completed) / forMs, datagrams: datagrams / completed };
  }
}

interface Load {
  /** The CPU time that a server spends on one datagram. */
  readonly datagramMs: number;
  readonly clients: number;
  /** The time in which the last clients start. */
  readonly withinMs: number;
}

const TENFOLD = { clients: 10 * SATURATING_CLIENTS, withinMs: 3_000 };

/** Raises the load from what saturates the servers to `clients`, and lowers it again. */
async function overload(
  stage: LoadStage,
  workload: Workload,
  { datagramMs, clients, withinMs }: Load,
): Promise<void> {
  const { name, requests } = workload;
  await stage.form();
  stage.slowServers(datagramMs);
  stage.report('ms per datagram', datagramMs);
  const crowd = new Crowd(stage, workload);
  await crowd.connect(clients);
  const requireStable = await stage.holdLocks(10);
  await crowd.grow(SATURATING_CLIENTS, 200);
  const saturated = await crowd.measure(2_000);
  stage.report(`${name}/s with ${SATURATING_CLIENTS} clients`, saturated.perSecond);
  await crowd.grow(3 * SATURATING_CLIENTS, 500);
  const peak = Math.max(saturated.perSecond, (await crowd.measure(2_000)).perSecond);
  stage.report(`${name}/s at the peak`, peak);
  stage.report('ms in which the other clients start', withinMs);
  await crowd.grow(clients, withinMs);
  const { perSecond, datagrams } = await crowd.measure(4_000);
  stage.atLeast(`${name}/s with ${clients} clients`, perSecond, KEPT_FRACTION * peak);
  stage.atMost('datagrams from the clients for each', datagrams, 2 * requests);
  crowd.shrink(SATURATING_CLIENTS);
  const recovered = await crowd.measure(2_000);
  stage.atLeast(`${name}/s after the overload`, recovered.perSecond, KEPT_FRACTION * saturated.perSecond);
  requireStable();
}

export function overloadWithLocks(stage: LoadStage): Promise<void> {
  return overload(stage, LOCK_CYCLES, { ...TENFOLD, datagramMs: stage.prng.pick([1, 1.5, 2]) });
}

/** The clients start in one instant, before any has measured the delay. */
export function overloadWithLockBurst(stage: LoadStage): Promise<void> {
  return overload(stage, LOCK_CYCLES, { ...TENFOLD, datagramMs: 2, withinMs: 0 });
}

export function overloadWithAppends(stage: LoadStage): Promise<void> {
  return overload(stage, APPENDS, { ...TENFOLD, datagramMs: stage.prng.pick([1, 1.5, 2]) });
}

export function overloadWithReads(stage: LoadStage): Promise<void> {
  return overload(stage, READS, { datagramMs: 1, clients: 170, withinMs: stage.prng.pick([0, 500, 2_000]) });
}

/** Runs the same lock clients on the previous release and on this run's. */
export async function matchPreviousRelease(stage: LoadStage): Promise<void> {
  const measure = async (on: LoadStage): Promise<Rate> => {
    await on.form();
    const crowd = new Crowd(on, LOCK_CYCLES);
    await crowd.connect(64);
    await crowd.grow(64, 0);
    // A sudden change would topple the previous release, and any rate would match it.
    for (let steps = 20; steps >= 0; steps--, await on.pause(50)) on.slowServers(1.5 / 1.1 ** steps);
    return crowd.measure(4_000);
  };
  const { runner, cast, cluster } = stage;
  const release = cast.releases.at(-1)!;
  const earlier = new LoadStage(
    runner,
    { ...cast, servers: release, clients: release, isMixed: false },
    cluster.servers.length,
  );
  const goal = await measure(earlier);
  earlier.cluster.end();
  stage.report(`lock cycles/s of ${release.name}`, goal.perSecond);
  const { perSecond, datagrams } = await measure(stage);
  // Two runs of one release differ by a few percent.
  stage.atLeast('lock cycles/s', perSecond, 0.95 * goal.perSecond);
  stage.report('datagrams from the clients for each', datagrams);
}
