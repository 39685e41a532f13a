/** The part of the page's address behind the #: which run it is, what was done in it, and the moment that is shown. */

import { formatInterventions, type Intervention, parseInterventions } from '../world/interventions.ts';

export interface Place {
  /** The version of the program that the run was made with; '' if the address names none. */
  readonly version: string;
  /** A scene's name, or '' for a seed of the simulator. */
  readonly scene: string;
  readonly seed: number | null;
  readonly faults: readonly number[] | null;
  readonly interventions: readonly Intervention[];
  /** Null: the beginning of the scene, or the end of a failing seed. */
  readonly timeMs: number | null;
  /** True: the scene runs without its planted mistake. */
  readonly isRepaired: boolean;
}

export function formatPlace(place: Place): string {
  const { version, scene, seed, faults, interventions, timeMs, isRepaired } = place;
  const parts = [
    ...(scene === '' ? [] : [`scene=${scene}`]),
    ...(seed === null ? [] : [`seed=${seed}`]),
    ...(faults === null ? [] : [`faults=${faults.join('.') || 'none'}`]),
    ...(isRepaired ? ['repaired=yes'] : []),
    ...(timeMs === null ? [] : [`t=${timeMs.toFixed(3)}`]),
    ...(interventions.length === 0 ? [] : [`did=${formatInterventions(interventions)}`]),
    `v=${version}`,
  ];
  return `#${parts.join('&')}`;
}

const whole = (text: string | null): number | null =>
  text !== null && /^\d{1,15}$/.test(text) ? Number(text) : null;

function parseFaults(text: string | null): readonly number[] | null {
  if (text === null) return null;
  return text === 'none' ? [] : text.split('.').map((part) => whole(part) ?? 0);
}

/** Reads any address; what makes no sense counts as absent. */
export function parsePlace(hash: string): Place {
  const given = new URLSearchParams(hash.replace(/^#/, ''));
  const time = given.get('t');
  return {
    version: given.get('v') ?? '',
    scene: given.get('scene') ?? '',
    seed: whole(given.get('seed')),
    faults: parseFaults(given.get('faults')),
    interventions: parseInterventions(given.get('did') ?? '') ?? [],
    timeMs: time !== null && /^\d{1,9}(\.\d{1,3})?$/.test(time) ? Number(time) : null,
    isRepaired: given.get('repaired') === 'yes',
  };
}
