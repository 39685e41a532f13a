/** Validates the state that a scenario or the lab reports with `PUT /api/scenario`. */

import * as z from 'zod/mini';
import type { ScenarioView } from '../api.ts';
import { badRequest } from './problem.ts';

const STATES = ['running', 'checking', 'passed', 'failed', 'unknown'] as const;

// Each message completes the sentence "… must be".
const text = z.string('a string').check(z.maxLength(2_000, 'at most 2000 characters long'));
const texts = z.array(text, 'a list of strings').check(z.maxLength(100, 'at most 100 items long'));
const count = z.number('a number').check(z.gte(0, 'at least 0'));
const object = <Shape extends z.core.$ZodShape>(shape: Shape) => z.object(shape, 'an object');

const Scenario = object({
  name: text,
  state: z.enum(STATES, `one of ${STATES.join(', ')}`),
  text,
  operations: object({ ok: count, refused: count, unknown: count }),
  violations: count,
  recoveredAfterMs: z.nullable(count),
  standstill: z.optional(object({ ms: count, faults: texts, what: text })),
  stalledForMs: z.optional(count),
  pausable: z.optional(texts),
  paused: z.optional(object({ lock: text, token: count, client: text })),
});

export function readScenario(body: unknown): ScenarioView {
  const result = Scenario.safeParse(body);
  if (result.success) return result.data;
  const { path, message } = result.error.issues[0] as z.core.$ZodIssue;
  throw badRequest(`${path.length === 0 ? 'The body' : `"${path.join('.')}"`} must be ${message}`);
}
