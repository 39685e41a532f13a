/** The URL fragment, which encodes a run, the user's interventions and the playback position. */

import { formatInterventions, type Intervention, parseInterventions } from '../world/interventions.ts';

export interface UrlState {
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
  readonly isFixed: boolean;
}

export function formatUrlState(urlState: UrlState): string {
  const { version, scene, seed, faults, interventions, timeMs, isFixed } = urlState;
  const parts = [
    ...(scene === '' ? [] : [`scene=${scene}`]),
    ...(seed === null ? [] : [`seed=${seed}`]),
    ...(faults === null ? [] : [`faults=${faults.join('.') || 'none'}`]),
    ...(isFixed ? ['repaired=yes'] : []),
    ...(timeMs === null ? [] : [`t=${timeMs.toFixed(3)}`]),
    ...(interventions.length === 0 ? [] : [`did=${formatInterventions(interventions)}`]),
    `v=${version}`,
  ];
  return `#${parts.join('&')}`;
}

const parseInteger = (text: string | null): number | null =>
  text !== null && /^\d{1,15}$/.test(text) ? Number(text) : null;

function parseFaults(text: string | null): readonly number[] | null {
  if (text === null) return null;
  return text === 'none' ? [] : text.split('.').map((part) => parseInteger(part) ?? 0);
}

/** Parses any fragment. Invalid parameters are treated as absent. */
export function parseUrlState(hash: string): UrlState {
  const parameters = new URLSearchParams(hash.replace(/^#/, ''));
  const time = parameters.get('t');
  return {
    version: parameters.get('v') ?? '',
    scene: parameters.get('scene') ?? '',
    seed: parseInteger(parameters.get('seed')),
    faults: parseFaults(parameters.get('faults')),
    interventions: parseInterventions(parameters.get('did') ?? '') ?? [],
    timeMs: time !== null && /^\d{1,9}(\.\d{1,3})?$/.test(time) ? Number(time) : null,
    isFixed: parameters.get('repaired') === 'yes',
  };
}
