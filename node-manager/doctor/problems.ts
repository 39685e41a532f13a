/** Words the cluster's problems as findings. */

import { escapeControls } from '../../core/base/printable.ts';
import { type Problem, shownIn } from '../../problems/find.ts';
import { type Code, PROBLEMS } from '../../problems/table.ts';
import type { Diagnosis } from '../diagnosis/diagnosis.ts';
import { type Finding, warning } from './finding.ts';

const SERVICE_FINDINGS_MAX = 20;

/** Scripts select findings by their subjects. A problem's code decides, or else its name in the history. */
const SUBJECTS: Readonly<Partial<Record<Code | (typeof PROBLEMS)[Code]['history'], string>>> = {
  'slow-failover': 'latency',
  'fault-injected': 'faults',
  'fault-overdue': 'faults',
  'leader-flapping': 'leader',
  'no leader': 'leader',
  'writes stalled': 'leader',
  'read-only disk': 'server',
  'full disk': 'server',
  'stalled disk': 'server',
  'agent down': 'monitoring',
  monitoring: 'monitoring',
  backup: 'backups',
};

const isOfService = ({ place }: Problem): boolean => place.title !== undefined;

function findingOf({ code, level, where, place, text, remedy }: Problem): Finding {
  const subject = SUBJECTS[code] ?? place.kind ?? SUBJECTS[PROBLEMS[code].history];
  return {
    about: subject ?? (place.table === undefined ? 'members' : 'tables'),
    state: level === 'failure' ? 'wrong' : 'warning',
    text: escapeControls(text),
    remedy,
    code,
    where,
  };
}

export function problemFindings({
  problems,
  isAvailable,
}: Pick<Diagnosis, 'problems' | 'isAvailable'>): Finding[] {
  const shown = shownIn('doctor', problems);
  const all = shown.filter(isOfService);
  const more = all.length - SERVICE_FINDINGS_MAX;
  const ofServices = [
    ...all.slice(0, SERVICE_FINDINGS_MAX).map(findingOf),
    ...(more > 0 ? [warning('services', `${more} more need attention`, 'see bramble status --json')] : []),
  ];
  const others = shown.filter((each) => !isOfService(each)).map(findingOf);
  // During an outage the services come first, because the owner can restore them at once.
  return isAvailable ? [...others, ...ofServices] : [...ofServices, ...others];
}
