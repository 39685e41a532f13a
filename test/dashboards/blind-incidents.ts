// The blind test's incidents: what happens to deployed nodes without an injected fault, and what the first screen must
// then say.

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'bramble';
import { VALUE_BYTES_MAX } from '#core/base/limits.ts';
import { LIMITS } from '../../problems/limits.ts';
import { bramble, type Running } from '../support/processes.ts';
import type { Part, Site } from './blind-site.ts';
import type { Testbed } from './testbed.ts';

/** What the first screen must say of an incident. */
export interface Expectation {
  /** The problem and its place, and the Health beside that row. Both are null if the incident leaves no problem. */
  readonly row: readonly [problem: string, where: string] | null;
  readonly health: string | null;
  /** No row may name another node. */
  readonly nodes: readonly string[];
  readonly alert?: string;
  /** A state that the timeline must have kept. By default, any will do. */
  readonly history?: string;
  /** No row and no alert may match this. */
  readonly never?: RegExp;
}

export interface Stage {
  readonly site: Site;
  readonly testbed: Testbed;
  readonly prometheus: Running;
  /** The node that the seed has drawn, which may lead. */
  readonly node: string;
  readonly followers: readonly string[];
}

/** Resolves once the incident has happened. Without a repair, its problem stays. */
type Incident = (stage: Stage) => Promise<Expectation & { readonly repair?: () => Promise<unknown> }>;

const dead =
  (part: Part, title: string, only?: string): Incident =>
  async ({ site, node: drawn }) => {
    const node = only ?? drawn;
    await site.stop(part, node, 'SIGKILL');
    return { row: [title, node], health: 'warning', nodes: [node], repair: () => site.start(part, node) };
  };

async function stallDisks({ testbed }: Stage, nodes: readonly string[]): Promise<() => Promise<void>> {
  for (const node of nodes)
    await testbed.inject({ kind: 'slow-disk', node, delayMs: 45_000, ttlSeconds: 60 });
  return () => testbed.heal();
}

/** Long enough for an agent to see a run of its server, and for Prometheus to scrape that. */
const RUN_MS = 6_000;

export const INCIDENTS = {
  'a server crashes five times': async ({ site, node }) => {
    for (let count = 0; count < 5; count++) {
      await site.stop('server', node, 'SIGKILL');
      await site.start('server', node);
      await sleep(RUN_MS);
    }
    return {
      row: ['Server keeps crashing', node],
      health: 'warning',
      nodes: [node],
      alert: 'BrambleNodeCrashing',
    };
  },
  'every node is restarted three times': async ({ site, testbed }) => {
    for (let round = 0; round < LIMITS.crashes.count; round++) {
      for (const node of testbed.nodes) await site.restart(node);
      await sleep(RUN_MS);
    }
    return { row: null, health: null, nodes: testbed.nodes, never: /crash|reboot/i };
  },
  'all new keys are refused': async ({ site }) => {
    const { servers, keyFile } = site.description;
    const client = await connect({
      servers: servers.map(({ address }) => address),
      keyFile,
      timeoutMs: 60_000,
    });
    site.t.teardown(() => client.close());
    const value = 'x'.repeat(VALUE_BYTES_MAX);
    let count = 0;
    for (;;) {
      const error = await client.kv.put(`filler/${count++}`, value).then(
        () => null,
        (found: Error) => found,
      );
      if (error !== null) break;
    }
    return { row: ['Table is full', 'values'], health: 'failure', nodes: [] };
  },
  'one node has the wrong key': async ({ site, node }) => {
    const keyFile = join(site.folder, 'other.key');
    await bramble(site.t, ['key', 'new', keyFile]);
    await site.restart(node, { keyFile });
    return {
      row: ['Node has the wrong key', node],
      health: 'failure',
      nodes: [node],
      repair: () => site.restart(node),
    };
  },
  'no leader': async ({ site, testbed, node }) => {
    const nodes = testbed.nodes.filter((other) => other !== node);
    const each = (act: (part: Part, id: string) => Promise<void>) =>
      Promise.all(nodes.flatMap((id) => [act('server', id), act('agent', id)]));
    await each((part, id) => site.stop(part, id, 'SIGKILL'));
    return {
      row: ['No leader', 'bramble'],
      health: 'failure',
      nodes,
      repair: () => each((part, id) => site.start(part, id)),
    };
  },
  'writes stall': async (stage) => ({
    row: ['Writes have stalled', 'bramble'],
    health: 'failure',
    nodes: stage.followers,
    repair: await stallDisks(stage, stage.followers),
  }),
  'a follower’s disk stalls': async (stage) => {
    const node = stage.followers[0]!;
    return {
      row: ['Disk has stalled', node],
      health: 'failure',
      nodes: [node],
      repair: await stallDisks(stage, [node]),
    };
  },
  'an agent is dead': dead('agent', 'Agent is down'),
  'a gateway is dead': dead('gateway', 'Gateway is down', 'n1'),
  'a node_exporter is dead': dead('exporter', 'node_exporter is down'),
  'Prometheus stops for 45 s': async ({ prometheus }) => {
    prometheus.kill('SIGSTOP');
    await sleep(45_000);
    prometheus.kill('SIGCONT');
    return { row: null, health: null, nodes: [], history: 'not watched' };
  },
  'a clock is three days behind': async ({ site, node }) => {
    const preload = join(site.folder, 'behind.cjs');
    writeFileSync(preload, 'const { now } = Date; Date.now = () => now() - 3 * 86_400_000;');
    await site.restart(node, { environment: { NODE_OPTIONS: `--require "${preload}"` } });
    await sleep(LIMITS.clock.forMs);
    return {
      row: ['Clock is wrong', node],
      health: 'warning',
      nodes: [node],
      repair: () => site.restart(node),
    };
  },
  'a node is starved of CPU': async ({ site, followers: [node = ''] }) => {
    let isStarved = true;
    site.t.teardown(() => void (isStarved = false));
    const starving = (async () => {
      while (isStarved) {
        site.signal('server', node, 'SIGSTOP');
        await sleep(400);
        site.signal('server', node, 'SIGCONT');
        await sleep(30);
      }
    })();
    const repair = (): Promise<void> => {
      isStarved = false;
      return starving;
    };
    return { row: ['Node is starved of CPU', node], health: 'warning', nodes: [node], repair };
  },
  'a server starts on a read-only directory': async ({ site, node }) => {
    const data = join(site.folder, node);
    await site.stop('server', node);
    execFileSync('mount', ['--bind', '-o', 'ro', data, data]);
    await site.launch('server', node).ended;
    const repair = (): Promise<void> => {
      execFileSync('umount', [data]);
      return site.start('server', node);
    };
    return { row: ['Disk is read-only', node], health: 'failure', nodes: [node], repair };
  },
} as const satisfies Record<string, Incident>;

export type IncidentName = keyof typeof INCIDENTS;

export const causeIncident = (name: IncidentName, stage: Stage): ReturnType<Incident> =>
  INCIDENTS[name](stage);
