/** What a rule reports, and what several rules need to know of the nodes. */

import type { AgentFacts, Facts, NodeFacts, ServerFacts } from '../facts.ts';
import type { Code, Place } from '../table.ts';

export interface Finding extends Place {
  readonly code: Code;
  /** The measurement, which follows the row's sentence. */
  readonly detail?: string | undefined;
  /** These replace the row's sentence and remedy. */
  readonly text?: string | undefined;
  readonly remedy?: string | undefined;
  /** The problem that explains this one, and replaces it in the lists. Its alert still fires. */
  readonly cause?: Code | undefined;
  /** True if it does not reach the higher threshold of its alert. */
  readonly isBelowAlert?: boolean | undefined;
}

/** `earlier` has the findings of the rules before this one. */
export type Rule = (facts: Facts, earlier: readonly Finding[]) => Finding[];

export const serverOf = ({ server }: NodeFacts): ServerFacts | undefined =>
  typeof server === 'object' ? server : undefined;
export const agentOf = ({ agent }: NodeFacts): AgentFacts | undefined =>
  typeof agent === 'object' ? agent : undefined;

export const when = (condition: boolean | undefined, finding: Finding): Finding[] =>
  condition ? [finding] : [];

/** The first of `codes` that was found on one of `nodes`. */
export const causeAt = (
  findings: readonly Finding[],
  codes: readonly Code[],
  ...nodes: string[]
): Code | undefined =>
  codes.find((code) => findings.some((found) => found.code === code && nodes.includes(found.node ?? '')));
