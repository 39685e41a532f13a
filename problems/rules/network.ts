/**
 * The rules for the links between the servers. They tell a bad node from a bad link: if all links of a node are bad,
 * the node is named instead of them.
 *
 * The nodes' facts are from different moments, so a bad node first looks like a few bad links, and again when it
 * recovers. A node therefore explains its links by a wider measure than the one that makes a link a problem.
 */

import { compactDuration } from '../../host/parsing/durations.ts';
import type { Facts } from '../facts.ts';
import { LIMITS } from '../limits.ts';
import type { Code } from '../table.ts';
import {
  agentOf,
  causeAt,
  type Finding,
  hears,
  type Link,
  linksOf,
  type Rule,
  serverOf,
  when,
} from './finding.ts';

const touches = ({ node, peer }: Link, id: string): boolean => node === id || peer === id;
const partnersOf = (links: readonly Link[], id: string): string[] => [
  ...new Set(links.flatMap(({ node, peer }) => (node === id ? peer : peer === id ? node : []))),
];

/** Both ends notice a different key. The wrong one is that of the minority, or else of each server that hears nobody. */
export const wrongKeys: Rule = (facts) => {
  const refused = linksOf(facts).filter((link) => link.hasOtherKey && !hears(link));
  const isOutvoted = (id: string): boolean => partnersOf(refused, id).length > (facts.nodes.length - 1) / 2;
  return facts.nodes.flatMap((node) => {
    const partners = partnersOf(refused, node.id);
    const isAlone = partners.length > 0 && serverOf(node)?.links.some(hears) === false;
    return when(isOutvoted(node.id) || (isAlone && !partners.some(isOutvoted)), {
      code: 'wrong-key',
      node: node.id,
      // BrambleNodeDown reports a server that refuses its own agent too.
      isBelowAlert: node.server === 'silent' && agentOf(node) !== undefined,
    });
  });
};

/** Links from a server that is down are left out, or the last running server would count as cut off. */
function linksBetweenRunning(facts: Facts): Link[] {
  const upMs = new Map(facts.nodes.map((node) => [node.id, serverOf(node)?.upMs]));
  const all = linksOf(facts);
  return all.flatMap((link) => {
    const isHeard = all.some((other) => other.peer === link.peer && hears(other));
    const peerUpMs = upMs.get(link.peer) ?? (isHeard ? Infinity : undefined);
    // The silence of a server that has just returned is from before its start.
    return peerUpMs === undefined ? [] : { ...link, silentMs: Math.min(link.silentMs, peerUpMs) };
  });
}

export const cuts: Rule = (facts, earlier) => {
  const links = linksBetweenRunning(facts);
  const running = facts.nodes.filter(serverOf).map(({ id }) => id);
  const isCut = ({ silentMs }: Link): boolean => silentMs >= LIMITS.silence.cutMs;
  const isShaky = (link: Link): boolean => !hears(link) || link.wasCut === true;
  const isIsolated = (id: string, isBroken: typeof isCut): boolean =>
    (['node', 'peer'] as const).some((end) => {
      const own = links.filter((link) => link[end] === id);
      // One silent link says nothing about a node whose other links are unknown.
      const isWhole = own.length >= partnersOf(links, id).length;
      return own.length > 0 && isWhole && own.every(isBroken);
    });
  const isCutOff = (id: string, isBroken: typeof isCut): boolean =>
    isIsolated(id, isBroken) ||
    partnersOf(links.filter(isBroken), id).length > Math.max(1, running.length / 2);
  const isUnreachable = (id: string): boolean =>
    isIsolated(id, isCut) ||
    links.some((link) => link.node === facts.leader && link.peer === id && isCut(link));
  const cutOff = running.filter((id) => isCutOff(id, isCut));
  const suspects = running.filter((id) => isCutOff(id, isShaky));
  const unreachable = running.filter(isUnreachable);
  return [
    ...running.flatMap((node) => {
      const wrongKey = causeAt(earlier, ['wrong-key'], node);
      return when(cutOff.includes(node) || unreachable.includes(node), {
        code: 'node-cut-off',
        node,
        cause: wrongKey ?? (cutOff.includes(node) ? undefined : 'link-cut'),
        isBelowAlert: !unreachable.includes(node) || wrongKey !== undefined,
      });
    }),
    ...links.filter(isCut).map((link): Finding => {
      const { node, peer } = link;
      const cause = suspects.some((id) => touches(link, id)) ? 'node-cut-off' : undefined;
      const ofEnd = causeAt(
        earlier,
        ['wrong-key', 'node-down', 'server-paused', 'server-starved'],
        node,
        peer,
      );
      const isBelowAlert = ofEnd !== undefined || unreachable.some((id) => touches(link, id));
      return { code: 'link-cut', node, peer, cause: ofEnd ?? cause, isBelowAlert };
    }),
  ];
};

interface Blame {
  readonly code: Code;
  /** The links that work, and those of them that are a problem. */
  readonly measured: readonly Link[];
  readonly bad: readonly Link[];
  readonly isSuspect: (link: Link) => boolean;
}

/** The nodes that explain bad links. One link is not enough, because the other end could as well be the cause. */
function blame({ nodes }: Facts, { code, measured, bad, isSuspect }: Blame): Finding[] {
  const areAllSuspect = (links: readonly Link[]): boolean => links.length > 1 && links.every(isSuspect);
  return nodes.flatMap(({ id }) =>
    when(
      bad.some((link) => touches(link, id)) &&
        (['node', 'peer'] as const).some((end) => areAllSuspect(measured.filter((link) => link[end] === id))),
      { code, node: id },
    ),
  );
}

export const delays: Rule = (facts, earlier) => {
  const { link: slowMs, ofNode, alert } = LIMITS.roundTripMs;
  const measured = linksOf(facts).filter(({ peakRoundTripMs }) => peakRoundTripMs !== undefined);
  const bad = measured.filter(({ roundTripMs = 0 }) => roundTripMs >= slowMs);
  // A peak would not do: after one hiccup of a third node, both ends of a slow link would be blamed.
  const isSuspect = ({ roundTripMs = 0, sustainedRoundTripMs = 0 }: Link): boolean =>
    Math.max(roundTripMs, sustainedRoundTripMs) >= ofNode;
  const nodes = blame(facts, { code: 'node-slow', measured, bad, isSuspect });
  // Both ends measure the same round trip.
  const isRepeated = (node: string, peer: string): boolean =>
    peer < node && bad.some((other) => other.node === peer && other.peer === node);
  return [
    ...nodes.map((found) => ({ ...found, cause: causeAt(earlier, ['cpu-starved'], found.node ?? '') })),
    ...bad.map(
      ({ node, peer, roundTripMs = 0 }): Finding => ({
        code: 'link-slow',
        node,
        peer,
        detail: `a round trip takes ${compactDuration(roundTripMs)}`,
        cause:
          causeAt([...earlier, ...nodes], ['cpu-starved', 'node-slow'], node, peer) ??
          (isRepeated(node, peer) ? 'link-slow' : undefined),
        isBelowAlert: roundTripMs <= alert,
      }),
    ),
  ];
};

export const losses: Rule = (facts) => {
  const { link: lossy, ofNode, alert } = LIMITS.loss;
  const measured = linksOf(facts).filter(({ recentLoss }) => recentLoss !== undefined);
  const bad = measured.filter(({ loss = 0 }) => loss >= lossy);
  const isSuspect = ({ recentLoss = 0 }: Link): boolean => recentLoss >= ofNode;
  const nodes = blame(facts, { code: 'node-lossy', measured, bad, isSuspect });
  return [
    ...nodes,
    ...bad.map(
      ({ node, peer, loss = 0, minuteLoss = 0, hasLossLasted }): Finding => ({
        code: 'link-lossy',
        node,
        peer,
        detail: `${Math.round(100 * loss)} % are lost`,
        cause: causeAt(nodes, ['node-lossy'], node, peer) ?? (hasLossLasted ? undefined : 'alert-only'),
        isBelowAlert: minuteLoss <= alert,
      }),
    ),
  ];
};
