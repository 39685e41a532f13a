// Synthetic clusters in the states that an operator may encounter, each with a day of history, for the screenshots of
// the first screen. Each cluster is named after its state.

import { RULES_LOADED } from '../../agent/metrics/table.ts';
import { WHOLE_CLUSTER } from '../../dashboards/expressions.ts';
import { RECORDED_SYMPTOM } from '../../dashboards/metrics.ts';
import { SYMPTOMS, type Symptom } from '../../problems/history.ts';
import { problemSeries, type Reported } from './made-up-cluster.ts';

/** One cluster at one moment, node by node. */
interface Moment {
  /** Ids of the servers that are down. Their agents are up. */
  readonly down: readonly string[];
  readonly leader: string | null;
  /** The node whose datagrams reach no other node. */
  readonly unheard: string | null;
  readonly fsyncSeconds: number;
  readonly isDiskFull: boolean;
  /** The node whose disk is read-only. */
  readonly readOnly: string | null;
  /** The two nodes that do not hear each other. */
  readonly cut: readonly string[];
  /** The log's last index. */
  readonly index: number;
}

export interface State {
  readonly name: string;
  readonly nodes: number;
  /** How many seconds back the history goes. */
  readonly knownForSeconds: number;
  /** What has changed since the trouble began. */
  readonly trouble: Partial<Moment>;
  /** What the agents report since then. */
  readonly problems: readonly Reported[];
  /** Alerts that fire since then, by node. */
  readonly alerts: Readonly<Record<string, string>>;
  /** What the rules have recorded since then, by row of the timeline. */
  readonly symptoms: Readonly<Record<string, Symptom>>;
  /** A fault that has been active since then. */
  readonly fault: string | null;
}

const DAY_SECONDS = 86_400;
const TROUBLE_SECONDS = 150;
/** The leader was paused for this long six hours ago. A picture of the day must show it. */
const PAUSE = { secondsAgo: 6 * 3_600, seconds: 45 } as const;
const HEALTHY: Moment = {
  down: [],
  leader: 'n1',
  unheard: null,
  fsyncSeconds: 0.002,
  isDiskFull: false,
  readOnly: null,
  cut: [],
  index: 0,
};

const state = (name: string, more: Partial<State> = {}): State => ({
  name,
  nodes: 3,
  knownForSeconds: DAY_SECONDS,
  trouble: {},
  problems: [],
  alerts: {},
  symptoms: {},
  fault: null,
  ...more,
});

export const STATES: readonly State[] = [
  state('healthy'),
  state('one-down', {
    trouble: { down: ['n3'] },
    problems: [{ code: 'node-down', node: 'n3' }],
    alerts: { n3: 'BrambleNodeDown' },
    symptoms: { n3: 'down' },
  }),
  state('majority-lost', {
    trouble: { down: ['n2', 'n3'], leader: null },
    problems: [{ code: 'no-leader' }, { code: 'node-down', node: 'n2' }, { code: 'node-down', node: 'n3' }],
    alerts: { n2: 'BrambleNodeDown', n3: 'BrambleNodeDown', '': 'BrambleMajorityLost' },
    symptoms: { n2: 'down', n3: 'down', [WHOLE_CLUSTER]: 'no leader' },
  }),
  state('one-way-cut', {
    trouble: { unheard: 'n1', leader: 'n2' },
    problems: [{ code: 'node-cut-off', node: 'n1' }],
    symptoms: { n1: 'cut off' },
    fault: 'kind="partition",node="n1",target="n1",peer="all",direction="out",hand="transport"',
  }),
  state('disk-full', {
    trouble: { isDiskFull: true },
    problems: [{ code: 'disk-full', node: 'n1' }],
    alerts: { n1: 'BrambleStorageNearlyFull' },
    symptoms: { n1: 'full disk' },
  }),
  state('card-read-only', {
    trouble: { readOnly: 'n3' },
    problems: [{ code: 'disk-read-only', node: 'n3' }],
    alerts: { n3: 'BrambleDiskReadOnly' },
    symptoms: { n3: 'read-only disk' },
  }),
  state('link-cut', {
    trouble: { cut: ['n2', 'n3'] },
    problems: [
      { code: 'link-cut', node: 'n2', peer: 'n3' },
      { code: 'link-cut', node: 'n3', peer: 'n2' },
    ],
    symptoms: { n2: 'cut link', n3: 'cut link' },
  }),
  state('card-slow', {
    trouble: { fsyncSeconds: 0.7 },
    problems: ['n1', 'n2', 'n3'].map((node) => ({ code: 'disk-slow', node })),
    alerts: { n1: 'BrambleFsyncSlow' },
    symptoms: { n1: 'slow disk', n2: 'slow disk', n3: 'slow disk' },
  }),
  state('services-failing', {
    knownForSeconds: 1_800,
    alerts: { '': 'BrambleServiceCrashing', n3: 'BrambleFolderDiskFailing' },
    symptoms: { n3: 'service warning', [WHOLE_CLUSTER]: 'service failure' },
    problems: [
      { code: 'service-failure', kind: 'election', title: 'homebridge', state: 'probe failing' },
      { code: 'service-crashing', kind: 'election', title: 'nodered' },
      { code: 'service-starting', title: 'mosquitto (192.168.1.83)', node: 'n2' },
      { code: 'folder-disk-failing', title: 'nodered', node: 'n3' },
    ],
  }),
  state('fresh', { knownForSeconds: 60 }),
  state('nine-nodes', {
    nodes: 9,
    knownForSeconds: 1_800,
    trouble: { down: ['n4'] },
    problems: [{ code: 'node-down', node: 'n4' }],
    symptoms: { n4: 'down' },
  }),
];

type Series = Map<string, number>;

/** The counters, whose next values depend on their previous ones. */
class Counters {
  readonly #values = new Map<string, number>();

  /** Adds to a series and returns its new total. */
  add(series: string, amount: number): number {
    const value = (this.#values.get(series) ?? 0) + amount;
    this.#values.set(series, value);
    return value;
  }
}

/** How many entries the cluster writes to its log in that time. */
const writtenIn = ({ leader, isDiskFull }: Moment, seconds: number): number =>
  leader === null || isDiskFull ? 0 : 40 * seconds;

const BOUNDS = [0.003, 0.01, 0.1, 0.3, 1, 3] as const;

type Put = (name: string, value: number, labels?: string) => void;

/** Each board is a little warmer and busier than the one before. */
function putBoard(put: Put, count: Put, number: number, seconds: number): void {
  put('node_thermal_zone_temp', 44 + 3 * number, ',type="cpu-thermal"');
  put('node_memory_MemTotal_bytes', 4e9);
  put('node_memory_MemAvailable_bytes', 3.5e9 - 2e8 * number);
  count('node_cpu_seconds_total', seconds * (1 - 0.06 * number), ',mode="idle"');
  for (const condition of ['under-voltage', 'throttled'])
    put('bramble_pi_throttled', 0, `,condition="${condition}"`);
}

function putNode(
  into: Series,
  counters: Counters,
  node: string,
  seconds: number,
  now: Moment,
  all: readonly string[],
): void {
  const put = (name: string, value: number, labels = ''): void =>
    void into.set(`${name}{node="${node}"${labels}}`, value);
  const count = (name: string, amount: number, labels = ''): void =>
    put(name, counters.add(`${node} ${name}${labels}`, amount), labels);
  put('up', 1, ',job="bramble"');
  const answers = !now.down.includes(node);
  put('bramble_server_up', Number(answers));
  put('bramble_disk_read_only', Number(now.readOnly === node));
  if (!answers) return;
  const isLeader = now.leader === node;
  const role = isLeader ? 'leader' : now.leader === null ? 'candidate' : 'follower';
  for (const one of ['leader', 'follower', 'candidate', 'learner']) {
    put('bramble_server_role', Number(one === role), `,role="${one}"`);
  }
  put('bramble_disk_space_state', Number(now.isDiskFull && isLeader));
  put('bramble_has_leader', Number(now.leader !== null));
  put('bramble_voters', all.length);
  if (isLeader) put('bramble_voters_reachable', all.length - now.down.length - Number(now.unheard !== null));
  put('bramble_term', now.leader === 'n1' ? 4 : 5);
  const written = writtenIn(now, seconds);
  for (const name of ['bramble_commit_index', 'bramble_applied_index']) put(name, now.index);
  count('bramble_fsync_duration_seconds_count', written);
  count('bramble_fsync_duration_seconds_sum', written * now.fsyncSeconds);
  put('bramble_disk_stalled_seconds', 0);
  putBoard(put, count, Number(node.slice(1)), seconds);
  if (isLeader) {
    count('bramble_request_duration_seconds_count', written);
    count('bramble_proposals_total', written, ',outcome="committed"');
    count('bramble_proposals_total', now.isDiskFull ? 40 * seconds : 0, ',outcome="refused"');
  }
  for (const le of [...BOUNDS, '+Inf'] as const) {
    const isBelow = (took: number): number => Number(le === '+Inf' || took <= le);
    count('bramble_fsync_duration_seconds_bucket', written * isBelow(now.fsyncSeconds), `,le="${le}"`);
    if (isLeader)
      count(
        'bramble_request_duration_seconds_bucket',
        written * isBelow(2 * now.fsyncSeconds),
        `,le="${le}"`,
      );
  }
  put('bramble_locks_held', 3);
  put('bramble_lock_waiters', 1);
  put('bramble_sessions', 12);
  for (const name of ['bramble_lease_expiries_total', 'bramble_late_appends_refused_total']) count(name, 0);
  for (const peer of all.filter((one) => one !== node)) {
    const isHeard =
      now.unheard !== peer && !now.down.includes(peer) && !(now.cut.includes(node) && now.cut.includes(peer));
    put('bramble_peer_reachable', Number(isHeard), `,peer="${peer}"`);
    if (isHeard) put('bramble_peer_round_trip_seconds', 0.0012, `,peer="${peer}"`);
    count('bramble_peer_datagrams_received_total', isHeard ? 50 * seconds : 0, `,peer="${peer}"`);
    count('bramble_peer_datagrams_lost_total', 0, `,peer="${peer}"`);
  }
}

/** Writes the cluster's state `ago` seconds before the end, with the faults and alerts of that moment. */
function putCluster(into: Series, counters: Counters, one: State, ago: number, seconds: number): void {
  const isPaused = ago <= PAUSE.secondsAgo && ago > PAUSE.secondsAgo - PAUSE.seconds;
  const isTrouble = ago <= TROUBLE_SECONDS;
  const paused: Partial<Moment> = isPaused ? { down: ['n1'], leader: 'n2' } : {};
  const seen: Moment = { ...HEALTHY, ...paused, ...(isTrouble ? one.trouble : {}) };
  const now: Moment = { ...seen, index: counters.add('index', writtenIn(seen, seconds)) };
  const all = Array.from({ length: one.nodes }, (_, index) => `n${index + 1}`);
  for (const node of all) putNode(into, counters, node, seconds, now, all);
  const problems = isTrouble ? one.problems : [];
  for (const node of all) {
    const hasLeader = now.leader !== null && !now.down.includes(node);
    const reported = problems.map((problem) => problemSeries(node, hasLeader, problem, one.name));
    for (const [name, value] of [...reported, ['bramble_problem{code="none"}', 0] as const])
      into.set(name.replace('{', `{node="${node}",`), value);
    if (now.unheard !== null || now.readOnly !== null || now.cut.length > 0)
      into.set(`bramble_fault_tolerance{node="${node}"}`, 0);
  }
  const symptoms: State['symptoms'] = isTrouble ? one.symptoms : isPaused ? { n1: 'down' } : {};
  for (const node of [...all, WHOLE_CLUSTER])
    into.set(`${RECORDED_SYMPTOM}{node="${node}"}`, SYMPTOMS[symptoms[node] ?? 'ok'][0]);
  const pause = 'kind="pause",node="n1",target="n1",peer="none",direction="both",hand="process"';
  if (isPaused) into.set(`bramble_fault_requested_state{${pause}}`, 1);
  if (!isTrouble) return;
  if (one.fault !== null) into.set(`bramble_fault_requested_state{${one.fault}}`, 1);
  for (const [node, name] of Object.entries(one.alerts)) {
    into.set(`ALERTS{alertname="${name}",alertstate="firing"${node === '' ? '' : `,node="${node}"`}}`, 1);
  }
}

/**
 * Yields each scrape as its seconds before the end and the seconds to the next. Scrapes that only the picture of the
 * whole day shows lie further apart.
 */
function* scrapes(knownForSeconds: number): Generator<readonly [number, number]> {
  for (let ago = knownForSeconds; ago >= 0;) {
    const isFine = ago <= 2_000 || Math.abs(ago - PAUSE.secondsAgo) < 120;
    const step = isFine ? 10 : 60;
    yield [ago, step];
    ago -= step;
  }
}

/** The clusters' metrics until `end` (Unix seconds), in the text format that promtool imports. */
export function* openMetrics(states: readonly State[], end: number): Generator<string> {
  for (const one of states) {
    const counters = new Counters();
    for (const [ago, seconds] of scrapes(one.knownForSeconds)) {
      const series: Series = new Map();
      putCluster(series, counters, one, ago, seconds);
      const samples = [...series].map(([name, value]) => {
        const [family, labels] = name.split('{');
        return `${family}{cluster="${one.name}",${labels} ${value} ${end - ago}\n`;
      });
      yield samples.join('');
      for (let later = 0; later < seconds && later <= ago; later += 10)
        yield `${RULES_LOADED}{cluster="${one.name}"} 1 ${end - ago + later}\n`;
    }
  }
  yield '# EOF\n';
}
