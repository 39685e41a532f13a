/** The actions available for the selected server, client, link or log entry. */

import type { Act, Verb } from './interventions.ts';
import type { Glance, Record } from './record.ts';
import { type Answer, whyClient, whyEntry, whyServer } from './why.ts';

export type Choice =
  | { readonly type: 'host'; readonly name: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string }
  | { readonly type: 'entry'; readonly index: number; readonly term: number };

export interface Offer {
  readonly words: string;
  readonly acts: readonly Act[];
}

export interface Content {
  readonly title: string;
  readonly note: string;
  readonly offers: readonly Offer[];
  readonly answers: readonly Answer[];
}

const on = (at: string, verb: Verb): Act => ({ verb, at, to: '' });

/** Both directions of all links between one server and the others. */
function around(glance: Glance, node: string, verb: 'cut' | 'heal'): Act[] {
  return [...glance.servers.keys()]
    .filter((other) => other !== node)
    .flatMap((other) => [
      { verb, at: node, to: other },
      { verb, at: other, to: node },
    ]);
}

function offersOfServer(glance: Glance, node: string): Offer[] {
  const view = glance.servers.get(node);
  if (view === undefined) return [];
  const isDown = view.state === 'down';
  const isCutOff = around(glance, node, 'cut').every(({ at, to }) => glance.cuts.has(`${at}>${to}`));
  return [
    ...(isDown
      ? [{ words: 'Start', acts: [on(node, 'start')] }]
      : [
          { words: 'Kill', acts: [on(node, 'kill')] },
          view.state === 'paused'
            ? { words: 'Resume', acts: [on(node, 'resume')] }
            : { words: 'Pause', acts: [on(node, 'pause')] },
          { words: 'Power off', acts: [on(node, 'cut-power')] },
        ]),
    isCutOff
      ? { words: 'Reconnect', acts: around(glance, node, 'heal') }
      : { words: 'Isolate', acts: around(glance, node, 'cut') },
    view.isDiskFull
      ? { words: 'Empty disk', acts: [on(node, 'empty-disk')] }
      : { words: 'Fill disk', acts: [on(node, 'fill-disk')] },
    view.isDiskSlow
      ? { words: 'Fast disk', acts: [on(node, 'fast-disk')] }
      : { words: 'Slow disk', acts: [on(node, 'slow-disk')] },
  ];
}

function offersOfClient(glance: Glance, name: string): Offer[] {
  const view = glance.clients.get(name);
  const isHeld = view?.held?.isHeld === true;
  return [
    isHeld ? { words: 'Release', acts: [on(name, 'release')] } : { words: 'Lock', acts: [on(name, 'lock')] },
    { words: 'Append', acts: [on(name, 'append')] },
    { words: 'Write x', acts: [on(name, 'write')] },
    { words: 'Read x', acts: [on(name, 'read')] },
    view?.isAsleep === true
      ? { words: 'Wake', acts: [on(name, 'wake')] }
      : { words: 'Sleep', acts: [on(name, 'sleep')] },
  ];
}

function offersOfLink(glance: Glance, from: string, to: string): Offer[] {
  const isCut = (one: string, other: string): boolean => glance.cuts.has(`${one}>${other}`);
  const way = (one: string, other: string): Offer =>
    isCut(one, other)
      ? { words: `Heal ${one} → ${other}`, acts: [{ verb: 'heal', at: one, to: other }] }
      : { words: `Cut ${one} → ${other}`, acts: [{ verb: 'cut', at: one, to: other }] };
  return [
    {
      words: isCut(from, to) && isCut(to, from) ? 'Heal link' : 'Cut link',
      acts: pullLink(glance, from, to),
    },
    way(from, to),
    way(to, from),
  ];
}

/** Cuts a link in both directions, or heals it if both are already cut. */
export function pullLink(glance: Glance, from: string, to: string): readonly Act[] {
  const isCut = glance.cuts.has(`${from}>${to}`) && glance.cuts.has(`${to}>${from}`);
  const verb = isCut ? 'heal' : 'cut';
  return [
    { verb, at: from, to },
    { verb, at: to, to: from },
  ];
}

function offersOfCluster(glance: Glance): Offer[] {
  const nodes = [...glance.servers.keys()];
  const cuts = Array.from(glance.cuts, (way): Act => {
    const [at, to] = way.split('>') as [string, string];
    return { verb: 'heal', at, to };
  });
  return [
    { words: 'Cut all power', acts: nodes.map((node) => on(node, 'cut-power')) },
    { words: 'Start all', acts: nodes.flatMap((node) => [on(node, 'start'), on(node, 'resume')]) },
    ...(cuts.length === 0 ? [] : [{ words: 'Heal all links', acts: cuts }]),
  ];
}

/** The panel's content for a selection. */
export function contentOf(glance: Glance, record: Record, choice: Choice | null): Content {
  switch (choice?.type) {
    case 'host': {
      const { name } = choice;
      if (glance.clients.has(name))
        return {
          title: `Client ${name}`,
          note: glance.clients.get(name)?.told?.words ?? '',
          offers: offersOfClient(glance, name),
          answers: whyClient(glance, name),
        };
      return {
        title: `Server ${name}`,
        note: '',
        offers: offersOfServer(glance, name),
        answers: whyServer(glance, name),
      };
    }
    case 'link': {
      const { from, to } = choice;
      return {
        title: `Link between ${from} and ${to}`,
        note: '',
        offers: offersOfLink(glance, from, to),
        answers: [],
      };
    }
    case 'entry': {
      const { index, term } = choice;
      const words = record.entry(index, term)?.words ?? '';
      return {
        title: `Entry ${index} of term ${term}`,
        note: words,
        offers: [],
        answers: [whyEntry(glance, choice)],
      };
    }
    default:
      return {
        title: 'The whole cluster',
        note: 'Select a server, client, link or entry. Drag a link sideways to cut it.',
        offers: offersOfCluster(glance),
        answers: [],
      };
  }
}
