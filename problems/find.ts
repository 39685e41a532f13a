/** Decides what is wrong with a cluster. No IO, so that the agent, the commands and a browser can all run it. */

import type { Facts } from './facts.ts';
import { leadership, limits, tolerance, writes } from './rules/cluster.ts';
import { damage } from './rules/damage.ts';
import type { Cause, Finding, Rule } from './rules/finding.ts';
import { cuts, delays, losses, wrongKeys } from './rules/network.ts';
import { disks, faults, lag, machines, outages } from './rules/nodes.ts';
import { backups, monitoring } from './rules/safeguards.ts';
import { addresses, rescues, serviceRows, withoutMajority } from './rules/services.ts';
import {
  CODES,
  type Code,
  fill,
  LEVEL_VALUES,
  type Level,
  type Place,
  PROBLEMS,
  type Surface,
} from './table.ts';

export interface Problem {
  readonly code: Code;
  readonly level: Level;
  readonly place: Place;
  /** The row's texts, for this place. `text` starts in lower case, and the further lines of `remedy` are commands. */
  readonly title: string;
  readonly where: string;
  readonly text: string;
  readonly remedy: string;
  /** The name of its alert, if it reaches that alert's threshold. */
  readonly alert?: string;
  /** The problem that explains this one, and replaces it in the lists. */
  readonly cause?: Cause;
}

/** A cause comes before its effects. */
const RULES: readonly Rule[] = [
  wrongKeys,
  disks,
  damage,
  machines,
  faults,
  outages,
  cuts,
  delays,
  losses,
  lag,
  leadership,
  writes,
  tolerance,
  limits,
  addresses,
  rescues,
  withoutMajority,
  serviceRows,
  backups,
  monitoring,
];

/** An owner pastes a remedy into a root shell, and the places come from agents that are not authenticated. */
const asWord = (field: string, value: string): string =>
  /^\w[\w.:@-]{0,62}$/.test(value) ? value : field.toUpperCase();

function problemOf(finding: Finding, cluster: string): Problem {
  const { code, detail, hint, text, remedy, cause, isBelowAlert, ...place } = finding;
  const row = PROBLEMS[code];
  const values = { ...place, cluster };
  const filled = (template: string): string => fill(template, (field) => values[field] ?? '');
  return {
    code,
    level: row.level,
    place,
    title: filled(row.title),
    where: filled(row.where),
    text: text ?? filled(row.sentence) + (detail ? `: ${detail}` : ''),
    remedy:
      remedy ?? fill(row.remedy, (field) => asWord(field, values[field] ?? '')) + (hint ? `. ${hint}` : ''),
    ...(row.alert !== null && !isBelowAlert && { alert: row.alert.name }),
    ...(cause !== undefined && { cause }),
  };
}

/** All problems, the worst first. A list shows those that `shownIn` selects. */
export function findProblems(facts: Facts): Problem[] {
  const findings: Finding[] = [];
  for (const rule of RULES) findings.push(...rule(facts, findings));
  return findings
    .map((finding) => problemOf(finding, facts.cluster))
    .sort(
      (a, b) =>
        LEVEL_VALUES[b.level] - LEVEL_VALUES[a.level] || CODES.indexOf(a.code) - CODES.indexOf(b.code),
    );
}

export const shownIn = (surface: Surface, problems: readonly Problem[]): Problem[] =>
  problems.filter(({ code, cause }) => cause === undefined && PROBLEMS[code].shows.includes(surface));
