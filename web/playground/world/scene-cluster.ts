/**
 * A scene's cluster: the real servers and clients on the simulator's network, disks and clocks. The same seed and
 * interventions produce the same run, event by event.
 *
 * The network is slower than a real one, so that messages are visible on screen.
 */

import { Prng } from '#core/base/prng.ts';
import { SimulatedCluster } from '#sim/world/cluster.ts';
import { Events } from '#sim/world/events.ts';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { SimClient } from './client.ts';
import type { Action } from './interventions.ts';
import type { Setting } from './setting.ts';

const LATENCY_MS = [8, 14] as const;
const SYNC_MS = [4, 9] as const;
const CONSTANT_LATENCY_MS = [11, 11] as const;
const CONSTANT_SYNC_MS = [6, 6] as const;
/** The fsync latency of a slow disk, like an SD card during garbage collection. */
const SLOW_SYNC_MS = [280, 320] as const;
/** The free space of a full disk: enough for a few small writes, but not for the server's reserve file. */
const FULL_DISK_BYTES = 512;

export class SceneCluster extends SimulatedCluster {
  readonly clients: readonly SimClient[];
  /** The cut link directions, as `from>to`. */
  readonly cuts = new Set<string>();
  /** Called when a server crashes with an internal error. */
  onCrash: (node: string, error: Error) => void = () => {};
  /** Called after a scripted action. */
  onScript: () => void = () => {};
  readonly #syncMs: readonly [number, number];

  /**
   * `settle` drains the microtask queue between events, or is null if the caller does (see the simulator's `Events`).
   */
  constructor(setting: Setting, settle: (() => void) | null) {
    const syncMs = setting.hasConstantLatency ? CONSTANT_SYNC_MS : SYNC_MS;
    super({
      events: new Events(settle),
      prng: new Prng(setting.seed),
      size: setting.servers,
      latencyMs: setting.hasConstantLatency ? CONSTANT_LATENCY_MS : LATENCY_MS,
      syncMs,
      onFailure: (server, error) => this.#crash(server, error),
    });
    this.#syncMs = syncMs;
    this.start();
    this.clients = setting.clients.map((name, at) => new SimClient(this, name, `10.1.0.${at + 1}:10000`));
    for (const { atMs, ...act } of setting.script ?? [])
      this.events.at(atMs, null, () => {
        for (const at of this.#resolveTargets(act.at)) {
          for (const to of this.#resolveTargets(act.to)) if (to !== at) this.act({ verb: act.verb, at, to });
        }
        this.onScript();
      });
  }

  #resolveTargets(name: string): readonly string[] {
    if (name !== 'leader' && name !== 'followers') return [name];
    return this.servers
      .filter(({ server }) => (server?.inside.raft.role === 'leader') === (name === 'leader'))
      .map(({ node }) => node);
  }

  /** A failed assertion terminates the server's process, as in production. */
  #crash(server: ServerProcess, error: Error): void {
    if (!server.isUp) return;
    server.kill();
    this.onCrash(server.node, error);
  }

  /** Runs the next event. Returns false if none is due by `untilMs`. */
  step(untilMs: number): boolean {
    try {
      return this.events.step(untilMs);
    } catch (error) {
      const server = this.servers.find(({ life }) => life !== null && life === this.events.latest);
      if (server === undefined) throw error;
      this.#crash(server, error as Error);
      return true;
    }
  }

  /** Applies a user action. Returns false if it is not applicable, such as killing a server that is down. */
  act({ verb, at, to }: Action): boolean {
    if (verb === 'cut' || verb === 'heal') return this.#link(`${at}>${to}`, verb === 'cut');
    const client = this.clients.find(({ name }) => name === at);
    if (client !== undefined) return actOnClient(client, verb);
    const server = this.servers.find(({ node }) => node === at);
    return server !== undefined && this.#actOnServer(server, verb);
  }

  #link(direction: string, isCut: boolean): boolean {
    if (this.cuts.has(direction) === isCut) return false;
    const [from, to] = direction.split('>') as [string, string];
    this.network.cut(from, to, isCut ? 1 : -1);
    if (isCut) this.cuts.add(direction);
    else this.cuts.delete(direction);
    return true;
  }

  #actOnServer(server: ServerProcess, verb: Action['verb']): boolean {
    const { life, disk } = server;
    switch (verb) {
      case 'start':
        if (life !== null) return false;
        server.start();
        return true;
      case 'kill':
        if (life === null) return false;
        server.kill();
        return true;
      case 'cut-power':
        if (life === null) return false;
        server.powerCut('synced');
        return true;
      case 'pause':
        if (life === null || life.paused) return false;
        life.paused = true;
        return true;
      case 'resume':
        if (life?.paused !== true) return false;
        this.events.resume(life);
        return true;
      case 'fill-disk':
        disk.capacityBytes = disk.usedBytes + FULL_DISK_BYTES;
        return true;
      case 'slow-disk':
        disk.syncMs = SLOW_SYNC_MS;
        return true;
      case 'empty-disk':
        disk.capacityBytes = Number.POSITIVE_INFINITY;
        return true;
      case 'fast-disk':
        disk.syncMs = this.#syncMs;
        return true;
      default:
        return false;
    }
  }
}

function actOnClient(client: SimClient, verb: Action['verb']): boolean {
  switch (verb) {
    case 'lock':
    case 'release':
    case 'append':
    case 'write':
    case 'read':
    case 'sleep':
    case 'wake':
      client[verb]();
      return true;
    default:
      return false;
  }
}
