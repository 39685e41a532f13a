/** What a rule reports, and what several rules need to know of the nodes. */

import type { AgentFacts, Facts, LinkFacts, NodeFacts, ServerFacts } from '../facts.ts';
import { LIMITS } from '../limits.ts';
import type { Code, Place } from '../table.ts';

/** `alert-only`: the lists omit it, although no other problem explains it. */
export type Cause = Code | 'alert-only';

export interface Finding extends Place {
  readonly code: Code;
  /** The measurement, which follows the row's sentence. */
  readonly detail?: string | undefined;
  /** A sentence that follows the row's remedy. */
  readonly hint?: string | undefined;
  /** These replace the row's sentence and remedy. */
  readonly text?: string | undefined;
  readonly remedy?: string | undefined;
  /** The problem that explains this one, and replaces it in the lists. Its alert still fires. */
  readonly cause?: Cause | undefined;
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

/** A link as `node` measures it. */
export type Link = LinkFacts & { readonly node: string };

export const linksOf = ({ nodes }: Facts): Link[] =>
  nodes.flatMap((node) => serverOf(node)?.links.map((link) => ({ ...link, node: node.id })) ?? []);

export const hears = ({ silentMs }: LinkFacts): boolean => silentMs < LIMITS.silence.heardMs;

/** Whether the node's server is known to run. Even a datagram under another key shows that. */
export const runs = (facts: Facts, node: NodeFacts): boolean =>
  serverOf(node) !== undefined ||
  linksOf(facts).some((link) => link.peer === node.id && (hears(link) || link.hasOtherKey));
