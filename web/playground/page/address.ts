/** The URL fragment, which encodes a run, the user's interventions and the playback position. */

import { formatInterventions, type Intervention, parseInterventions } from '../world/interventions.ts';

export interface Place {
  /** The playground version that produced the run, or '' if the URL has none. */
  readonly version: string;
  /** A scene name, or '' for a simulator seed. */
  readonly scene: string;
  readonly seed: number | null;
  readonly faults: readonly number[] | null;
  readonly interventions: readonly Intervention[];
  /** Null: the beginning of the scene, or the end of a failing seed. */
  readonly timeMs: number | null;
  /** Whether the scene runs without its injected bug. */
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

/** Parses any fragment. Invalid parameters are treated as absent. */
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
