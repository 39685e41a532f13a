// The samples that Prometheus would store of a cluster whose state is a function of time, for simulated-prometheus.ts.

import { type Code, fill, LEVEL_VALUES, type Place, PROBLEMS } from '../../problems/table.ts';

/** The values of one scrape by `name` or `name{labels}`, without the target's labels. */
export type Scrape = Readonly<Record<string, number>>;

/** `down` is a failed scrape. `off` is none at all, after which Prometheus has forgotten the target's series. */
export type State = (node: string, seconds: number) => Scrape | 'down' | 'off';

export const NODES = ['n1', 'n2', 'n3'];
const GRID_SECONDS = 5;

interface Options {
  readonly seconds: number;
  readonly scrapeSeconds?: number;
  readonly job?: string;
  readonly nodes?: readonly string[];
}

/** At a long interval, the nodes are scraped at different moments. */
export function scraped(
  cluster: string,
  state: State,
  { seconds, scrapeSeconds = GRID_SECONDS, job = 'bramble', nodes = NODES }: Options,
): Record<string, string> {
  const all = new Map<string, string[]>();
  for (const [index, node] of nodes.entries()) {
    const put = (series: string, at: number, value: string): void => {
      const [, name, more] = /^([\w:]+)(?:\{(.*)\})?$/.exec(series)!;
      const key = `${name}{job="${job}",cluster="${cluster}",node="${node}"${more ? `,${more}` : ''}}`;
      if (!all.has(key)) all.set(key, Array(seconds / GRID_SECONDS + 1).fill('_'));
      all.get(key)![at / GRID_SECONDS] = value;
    };
    let known: string[] = [];
    for (let at = 0; at <= seconds; at += GRID_SECONDS) {
      const found = state(node, at);
      if (found === 'off') known = [];
      if (found === 'off' || (at > 0 && (at + 20 * index) % scrapeSeconds !== 0)) continue;
      const values: Scrape = found === 'down' ? { up: 0 } : { up: 1, ...found };
      for (const series of known) put(series, at, 'stale');
      for (const [series, value] of Object.entries(values)) put(series, at, String(value));
      known = Object.keys(values);
    }
  }
  return Object.fromEntries([...all].map(([series, values]) => [series, values.join(' ')]));
}

export interface Reported extends Place {
  readonly code: Code;
  readonly cause?: Code;
}

export function problemSeries(
  reporter: string,
  hasLeader: boolean,
  problem: Reported,
  cluster = 'c',
): [string, number] {
  const { node: member, ...place } = problem;
  const { level, title, where, history, alert } = PROBLEMS[problem.code];
  const filled = (text: string): string =>
    fill(text, (field) => (field === 'cluster' ? cluster : problem[field]!));
  const labels = {
    ...place,
    ...{ member, problem: filled(title), where: filled(where), symptom: history, alert: alert?.name },
    ...{ own: Number(member === reporter), has_leader: Number(hasLeader) },
  };
  const pairs = Object.entries(labels).map(([name, value = '']) => `${name}="${value}"`);
  return [`bramble_problem{${pairs}}`, problem.cause === undefined ? LEVEL_VALUES[level] : 0];
}

interface NodeView {
  readonly leader?: string | null;
  /** The peers that its server does not hear. */
  readonly unheard?: readonly string[];
  /** Null for an agent that lacks the metric. */
  readonly problems?: readonly Reported[] | null;
}

/** What a node's agent exports. By default, all is well and n1 leads. */
export function agent(node: string, { leader = 'n1', unheard = [], problems = [] }: NodeView = {}): Scrape {
  const hasLeader = leader !== null;
  const peers = NODES.filter((peer) => peer !== node);
  const none = `bramble_problem{code="none",own="0",has_leader="${Number(hasLeader)}"}`;
  return {
    bramble_server_up: 1,
    bramble_has_leader: Number(hasLeader),
    bramble_term: 5,
    bramble_voters: NODES.length,
    'bramble_server_role{role="leader"}': Number(node === leader),
    'bramble_server_role{role="follower"}': Number(node !== leader),
    ...(node === leader && { bramble_voters_reachable: NODES.length - unheard.length }),
    ...Object.fromEntries([
      ...peers.map((peer) => [`bramble_peer_reachable{peer="${peer}"}`, Number(!unheard.includes(peer))]),
      ...(problems?.length === 0 ? [[none, 0]] : []),
      ...(problems ?? []).map((problem) => problemSeries(node, hasLeader, problem)),
    ]),
  };
}
