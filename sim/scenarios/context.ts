/** What the scenarios work with. They run after all faults have healed. */

import type { Client } from '../../core/client/client.ts';
import { votersOf } from '../../core/raft/configuration.ts';
import type { Runner, Steps } from '../runner.ts';
import type { ClientProcess } from '../world/client-process.ts';
import type { SimulatedCluster } from '../world/cluster.ts';
import { Life } from '../world/events.ts';

export type { Steps };
export type ScenarioContext = ReturnType<typeof scenarioContext>;

/** A scenario's client process. Set `dead` to kill it. */
class ScenarioClient extends Life {
  /** Whether its work has succeeded. */
  isDone = false;
}

/** `clientProcess` provides the settings and the clock rate of the scenarios' clients. */
export function scenarioContext(
  runner: Runner,
  cluster: SimulatedCluster,
  clientProcess: ClientProcess,
  snapshotAfterEntries: number,
) {
  const { events, network, servers } = cluster;
  const { fail } = runner;
  const advance = runner.advance.bind(runner);
  const leader = () => cluster.elected;
  const isServing = (): boolean => leader()?.raft?.serving === true;

  /** Runs `work` in a new process, by default on the host of `clientProcess`. Its failure fails the run. */
  function startClient(
    work: (connected: ReturnType<ClientProcess['connect']>) => Promise<unknown>,
    host?: string,
  ): ScenarioClient {
    const life = new ScenarioClient(host ?? 'scenario client');
    events.soon(life, () => {
      work(clientProcess.connect(life, host)).then(
        () => (life.isDone = true),
        (error: unknown) => fail(`a scenario client failed: ${String(error)}`),
      );
    });
    return life;
  }

  /** Runs `work` with a dedicated admin client. */
  function administer(work: (client: Client) => Promise<void>, done: () => void = () => {}): void {
    const life = startClient(({ client }) =>
      work(client)
        // An admin request may fail. The checks cover only its effect on the cluster.
        .catch(() => {})
        .finally(() => {
          life.dead = true;
          done();
        }),
    );
  }

  /**
   * Waits for a serving leader, and returns it with one of its voting followers. Returns null if there is none in time,
   * or if the cluster cannot lose a voter.
   */
  function* awaitRoles(forMs = 10_000) {
    if (!(yield* advance(forMs, isServing))) return null;
    const oldLeader = leader()!;
    const raft = oldLeader.raft!;
    const follower = servers.find(
      (server) => server !== oldLeader && raft.progress(server.node)?.member.voter,
    );
    return follower && votersOf(raft.configuration).length >= 3 ? { oldLeader, raft, follower } : null;
  }

  const state = { events, network, servers, clientProcess, snapshotAfterEntries };
  return { ...state, fail, advance, leader, isServing, startClient, administer, awaitRoles };
}
