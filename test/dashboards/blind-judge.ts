// Judges what the first screen has shown during and after a situation of the blind test. No IO.

import type { FaultKind } from '#core/base/fault-kinds.ts';
import type { Expectation } from './blind-incidents.ts';
import { excuseFor, type Fault } from './blind-situations.ts';

export interface Row {
  readonly problem: string;
  readonly where: string;
}

/** The first screen, so many seconds after the faults began. */
export interface Look {
  readonly seconds: number;
  readonly health: string;
  readonly rows: readonly Row[];
  /** For how long no write had succeeded. It is 0 in an idle cluster. */
  readonly failingSeconds: number;
}

export interface Observed {
  readonly faults: readonly Fault[];
  readonly isBusy: boolean;
  readonly during: readonly Look[];
  readonly after: readonly Look[];
  /** The states in each row of the timeline at the end, without "ok". */
  readonly history: Readonly<Record<string, readonly string[]>>;
}

const NAMED_WITHIN_SECONDS = 30;
const FAILURE_WITHIN_SECONDS = 25;

const SYMPTOMS: Readonly<Record<FaultKind, RegExp | null>> = {
  delay: /slow links|Link is slow/,
  loss: /loses packets/,
  corrupt: /loses packets/,
  rate: /slow links|Link is slow|loses packets/,
  duplicate: null,
  reorder: null,
  partition: /is cut/,
  pause: /is down/,
  kill: /is down/,
  'slow-disk': /Disk (is slow|has stalled)/,
  'full-disk': /Disk is full/,
};

const nodesIn = (text: string): string[] => text.match(/\bn\d\b/g) ?? [];
const placeOf = ({ node, peer }: Fault): string[] => (peer ? [node, peer] : [node]);
const hasSymptom = (fault: Fault, { problem }: Row): boolean =>
  (fault.clients ? /Clients miss/ : SYMPTOMS[fault.kind])?.test(problem) ?? false;

/** Whether the row has exactly the fault's node, or its link. A rate limit slows only the links that carry enough. */
function isAt(fault: Fault, { where }: Row): boolean {
  const named = nodesIn(where);
  if (fault.kind === 'rate' && !fault.peer) return named.includes(fault.node);
  return String(named.toSorted()) === String(placeOf(fault).toSorted());
}

/** Beside a second fault, a bad node and a bad link of it can give the same measurements. */
const touches = (fault: Fault, { where }: Row): boolean =>
  nodesIn(where).some((node) => placeOf(fault).includes(node));

const describe = ({ problem, where }: Row): string => `${problem} (${where})`;

/** The first look that names a fault with its place and its symptom. */
export function firstNaming({ faults, during }: Observed): Look | undefined {
  const isRight = faults.length === 1 ? isAt : touches;
  return during.find(({ rows }) =>
    rows.some((row) => faults.some((fault) => hasSymptom(fault, row) && isRight(fault, row))),
  );
}

function wrongBlame(fault: Fault, { during, after, history }: Observed): string[] {
  const rows = [...during, ...after].flatMap((look) => look.rows);
  const blamed = rows.filter((row) => nodesIn(row.where).length > 0 && !isAt(fault, row)).map(describe);
  const marked = nodesIn(Object.keys(history).join(' ')).filter(
    (node) => !placeOf(fault).includes(node) && (fault.kind !== 'rate' || fault.peer),
  );
  return [
    ...[...new Set(blamed)].map((row) => `Problems blames ${row}`),
    ...marked.map((node) => `the timeline blames ${node}: ${history[node]}`),
  ];
}

/** What the first screen has got wrong. */
export function mistakes(observed: Observed): string[] {
  const { faults, isBusy, during, after, history } = observed;
  const mustShow = faults.some((fault) => excuseFor(fault, isBusy) === null);
  const isNamed = (firstNaming(observed)?.seconds ?? Number.POSITIVE_INFINITY) <= NAMED_WITHIN_SECONDS;
  const isKept = faults.flatMap(placeOf).some((node) => node in history);
  const tooMild = during.find(
    ({ failingSeconds, health }) => failingSeconds >= FAILURE_WITHIN_SECONDS && health !== 'failure',
  );
  return [
    ...(mustShow && !isNamed ? [`no fault is named within ${NAMED_WITHIN_SECONDS} s`] : []),
    ...(mustShow && !isKept ? ['the timeline has kept no fault'] : []),
    ...(faults.length === 1 ? wrongBlame(faults[0]!, observed) : []),
    ...(tooMild ? [`Health is ${tooMild.health} at ${tooMild.seconds} s, although writes fail`] : []),
    ...(after.at(-1)?.health === 'ok' ? [] : [`Health stays ${after.at(-1)?.health}`]),
  ];
}

/** `during` begins once the incident has happened, and `after` is empty if nothing repairs it. */
export interface ObservedIncident extends Pick<Observed, 'during' | 'after' | 'history'> {
  /** All that have fired. */
  readonly alerts: readonly string[];
}

export const shows = ({ row, health }: Expectation, look: Look): boolean =>
  look.health === health && look.rows.some(({ problem, where }) => problem === row?.[0] && where === row[1]);

export const rowsIn = (looks: readonly Look[]): string[] => [
  ...new Set(looks.flatMap((look) => look.rows.map(describe))),
];

export function incidentMistakes(
  expected: Expectation,
  { during, after, history, alerts }: ObservedIncident,
): string[] {
  const { row, health, nodes, alert, never } = expected;
  const rows = rowsIn([...during, ...after]);
  const states = Object.values(history).flat();
  const isNamed = during.some((look) => look.seconds <= NAMED_WITHIN_SECONDS && shows(expected, look));
  const isKept =
    expected.history === undefined ? row === null || states.length > 0 : states.includes(expected.history);
  const blamed = [...rows, ...Object.keys(history)].filter((text) =>
    nodesIn(text).some((node) => !nodes.includes(node)),
  );
  return [
    ...(row === null || isNamed
      ? []
      : [`no ${health} "${row[0]}" (${row[1]}) within ${NAMED_WITHIN_SECONDS} s`]),
    ...(isKept ? [] : ['the timeline has not kept it']),
    ...(alert === undefined || alerts.includes(alert) ? [] : [`${alert} has not fired`]),
    ...blamed.map((text) => `the screen blames ${text}`),
    ...[...rows, ...states, ...alerts]
      .filter((text) => never?.test(text))
      .map((text) => `it reports ${text}`),
    ...(after.length === 0 || after.at(-1)?.health === 'ok' ? [] : [`Health stays ${after.at(-1)?.health}`]),
  ];
}

/** One line for a report. */
export function summary(observed: Observed): string {
  const { faults, isBusy, during, after } = observed;
  const named = firstNaming(observed);
  const rows = rowsIn(during).join(', ');
  const excuses = faults.map((fault) => excuseFor(fault, isBusy));
  const failing = Math.max(...during.map(({ failingSeconds }) => failingSeconds));
  return [
    named ? `named after ${named.seconds} s` : `not named (${excuses.filter(Boolean).join('; ')})`,
    ...(rows === '' ? [] : [rows]),
    ...(failing >= FAILURE_WITHIN_SECONDS ? [`no write for ${Math.round(failing)} s`] : []),
    `${after.at(-1)?.health} ${after.at(-1)!.seconds - during.at(-1)!.seconds} s after the end`,
  ].join('; ');
}
