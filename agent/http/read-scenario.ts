/** Reads what a scenario or the lab reports of itself (`PUT /api/scenario`). */

import type { ScenarioView, StandstillView } from '../api.ts';
import { badRequest } from './problem.ts';

const STATES: readonly ScenarioView['state'][] = ['running', 'checking', 'passed', 'failed', 'unknown'];
const TEXT_CHARACTERS_MAX = 2_000;
/** A page shows the faults of one standstill in a line. */
const FAULTS_MAX = 100;

const isText = (one: unknown): one is string => typeof one === 'string' && one.length <= TEXT_CHARACTERS_MAX;
const isCount = (one: unknown): one is number => typeof one === 'number' && Number.isFinite(one) && one >= 0;
const isTexts = (one: unknown): one is string[] =>
  Array.isArray(one) && one.length <= FAULTS_MAX && one.every(isText);

export function readScenario(body: unknown): ScenarioView {
  const given = (body ?? {}) as Partial<ScenarioView>;
  const { name, state, text, operations, violations, recoveredAfterMs = null } = given;
  if (!isText(name) || !isText(text)) throw badRequest('A scenario needs "name" and "text"');
  if (state === undefined || !STATES.includes(state)) {
    throw badRequest(`"state" is ${JSON.stringify(state)}; it must be one of ${STATES.join(', ')}`);
  }
  const { ok, refused, unknown } = operations ?? {};
  if (!isCount(ok) || !isCount(refused) || !isCount(unknown) || !isCount(violations)) {
    throw badRequest('"operations" needs the counts ok, refused and unknown, and "violations" is a count');
  }
  if (recoveredAfterMs !== null && !isCount(recoveredAfterMs)) {
    throw badRequest('"recoveredAfterMs" must be milliseconds or null');
  }
  return {
    name,
    state,
    text,
    operations: { ok, refused, unknown },
    violations,
    recoveredAfterMs,
    ...readStandstill(given.standstill),
    ...readPausable(given),
  };
}

function readPausable({ pausable, paused }: Partial<ScenarioView>): Partial<ScenarioView> {
  if (pausable !== undefined && !isTexts(pausable)) throw badRequest('"pausable" must be a list of locks');
  if (paused !== undefined && !(isText(paused?.lock) && isText(paused.client) && isCount(paused.token))) {
    throw badRequest('"paused" needs a "lock", a "token" and a "client"');
  }
  return { ...(pausable === undefined ? {} : { pausable }), ...(paused === undefined ? {} : { paused }) };
}

function readStandstill(given: Partial<StandstillView> | undefined): Pick<ScenarioView, 'standstill'> {
  if (given === undefined) return {};
  const { ms, faults, what } = given ?? {};
  if (isCount(ms) && isTexts(faults) && isText(what)) return { standstill: { ms, faults, what } };
  throw badRequest('"standstill" needs "ms", "what", and the ids of at most a hundred "faults"');
}
