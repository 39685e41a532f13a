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
  if (text === 'none') return [];
  return /^\d{1,15}(\.\d{1,15})*$/.test(text) ? text.split('.').map(Number) : null;
}

/**
 * Parses any fragment. Invalid parameters are treated as absent, and then the link is not whole. Neither is one that
 * names a moment without the version, which comes last in order to show that nothing was cut off.
 */
export function parseUrlState(hash: string): { readonly urlState: UrlState; readonly isWhole: boolean } {
  const parameters = new URLSearchParams(hash.replace(/^#/, ''));
  const time = parameters.get('t');
  const urlState: UrlState = {
    version: /^[0-9a-f]{8}$/.exec(parameters.get('v') ?? '')?.[0] ?? '',
    scene: parameters.get('scene') ?? '',
    seed: parseInteger(parameters.get('seed')),
    faults: parseFaults(parameters.get('faults')),
    interventions: parseInterventions(parameters.get('did') ?? '') ?? [],
    timeMs: time !== null && /^\d{1,9}(\.\d{1,3})?$/.test(time) ? Number(time) : null,
    isFixed: parameters.get('repaired') === 'yes',
  };
  const understood = new URLSearchParams(formatUrlState(urlState).slice(1));
  const namesMoment = urlState.timeMs !== null || urlState.interventions.length > 0;
  const isWhole =
    !hash.endsWith('&') &&
    [...parameters.keys()].every((name) => Boolean(understood.get(name))) &&
    (urlState.version !== '' || !namesMoment);
  return { urlState, isWhole };
}
