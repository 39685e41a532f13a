/**
 * User actions on the cluster, and their encoding in a URL.
 *
 * An intervention happens between two simulator events. It records the time and the number of events dequeued before
 * it, so a replay applies it between the same two events.
 */

export const SERVER_VERBS = [
  'kill',
  'start',
  'cut-power',
  'pause',
  'resume',
  'fill-disk',
  'empty-disk',
  'slow-disk',
  'fast-disk',
] as const;
export const CLIENT_VERBS = ['lock', 'release', 'append', 'write', 'read', 'sleep', 'wake'] as const;
export const LINK_VERBS = ['cut', 'heal'] as const;
export const VERBS = [...SERVER_VERBS, ...CLIENT_VERBS, ...LINK_VERBS] as const;

export type Verb = (typeof VERBS)[number];

export interface Action {
  readonly verb: Verb;
  /** A server or client. For a link, the sending host. */
  readonly at: string;
  /** For a link, the receiving host; otherwise ''. */
  readonly to: string;
}

export interface Intervention extends Action {
  /** The number of events dequeued before this intervention. */
  readonly taken: number;
  readonly nowMs: number;
}

const HOST = /^[A-Za-z0-9]{1,8}$/;
/** The limit on interventions in a URL, far more than an interactive session needs. */
const INTERVENTIONS_MAX = 1_000;

/** For example `812~1500.25~cut~n1~n2`. No character needs URL encoding. */
function format({ taken, nowMs, verb, at, to }: Intervention): string {
  return [taken, nowMs, verb, at, ...(to === '' ? [] : [to])].join('~');
}

export function formatInterventions(all: readonly Intervention[]): string {
  return all.map(format).join('!');
}

function parse(text: string): Intervention | null {
  const [taken = '', nowMs = '', verb, at = '', to = '', ...rest] = text.split('~');
  const isLink = (LINK_VERBS as readonly string[]).includes(verb ?? '');
  if (!/^\d{1,12}$/.test(taken) || !/^\d{1,9}(\.\d{1,3})?$/.test(nowMs) || rest.length > 0) return null;
  if (!(VERBS as readonly (string | undefined)[]).includes(verb) || !HOST.test(at)) return null;
  if (isLink ? !HOST.test(to) : to !== '') return null;
  return { taken: Number(taken), nowMs: Number(nowMs), verb: verb as Verb, at, to };
}

/** Returns null unless the string is a valid list of interventions in time order. */
export function parseInterventions(text: string): readonly Intervention[] | null {
  if (text === '') return [];
  const parsed = text.split('!', INTERVENTIONS_MAX + 1).map(parse);
  if (parsed.length > INTERVENTIONS_MAX || parsed.includes(null)) return null;
  const all = parsed as Intervention[];
  const isInOrder = all.every((item, at) => {
    const before = all[at - 1];
    return before === undefined || (before.taken <= item.taken && before.nowMs <= item.nowMs);
  });
  return isInOrder ? all : null;
}
