/** The actions available for the selected server, client, link or log entry. */

import { type Explanation, whyClient, whyEntry, whyServer } from './explanations.ts';
import type { Action, Verb } from './interventions.ts';
import type { ClusterState, Recording } from './recording.ts';

export type Choice =
  | { readonly type: 'host'; readonly name: string }
  | { readonly type: 'link'; readonly from: string; readonly to: string }
  | { readonly type: 'entry'; readonly index: number; readonly term: number };

export interface ActionButton {
  readonly text: string;
  readonly actions: readonly Action[];
}

export interface PanelContent {
  readonly title: string;
  readonly note: string;
  readonly buttons: readonly ActionButton[];
  readonly answers: readonly Explanation[];
}

const action = (at: string, verb: Verb): Action => ({ verb, at, to: '' });

/** Both directions of all links between one server and the others. */
function linkActions(cluster: ClusterState, node: string, verb: 'cut' | 'heal'): Action[] {
  return [...cluster.servers.keys()]
    .filter((other) => other !== node)
    .flatMap((other) => [
      { verb, at: node, to: other },
      { verb, at: other, to: node },
    ]);
}

function serverButtons(cluster: ClusterState, node: string): ActionButton[] {
  const view = cluster.servers.get(node);
  if (view === undefined) return [];
  const isDown = view.state === 'down';
  const isCutOff = linkActions(cluster, node, 'cut').every(({ at, to }) => cluster.cuts.has(`${at}>${to}`));
  return [
    ...(isDown
      ? [{ text: 'Start', actions: [action(node, 'start')] }]
      : [
          { text: 'Kill', actions: [action(node, 'kill')] },
          view.state === 'paused'
            ? { text: 'Resume', actions: [action(node, 'resume')] }
            : { text: 'Pause', actions: [action(node, 'pause')] },
          { text: 'Power off', actions: [action(node, 'cut-power')] },
        ]),
    isCutOff
      ? { text: 'Reconnect', actions: linkActions(cluster, node, 'heal') }
      : { text: 'Isolate', actions: linkActions(cluster, node, 'cut') },
    view.isDiskFull
      ? { text: 'Empty disk', actions: [action(node, 'empty-disk')] }
      : { text: 'Fill disk', actions: [action(node, 'fill-disk')] },
    view.isDiskSlow
      ? { text: 'Fast disk', actions: [action(node, 'fast-disk')] }
      : { text: 'Slow disk', actions: [action(node, 'slow-disk')] },
  ];
}

function clientButtons(cluster: ClusterState, name: string): ActionButton[] {
  const view = cluster.clients.get(name);
  const isHeld = view?.held?.isHeld === true;
  return [
    isHeld
      ? { text: 'Release', actions: [action(name, 'release')] }
      : { text: 'Lock', actions: [action(name, 'lock')] },
    { text: 'Append', actions: [action(name, 'append')] },
    { text: 'Write x', actions: [action(name, 'write')] },
    { text: 'Read x', actions: [action(name, 'read')] },
    view?.isAsleep === true
      ? { text: 'Wake', actions: [action(name, 'wake')] }
      : { text: 'Sleep', actions: [action(name, 'sleep')] },
  ];
}

/** An earlier result must not look like the response to a request that is still waiting. */
function clientNote(cluster: ClusterState, name: string): string {
  const { pending = [], lastResult = null } = cluster.clients.get(name) ?? {};
  if (pending.length > 0) return `No response yet to: ${pending.join(', ')}`;
  return lastResult === null ? '' : `Last result: ${lastResult.text}`;
}

function linkButtons(cluster: ClusterState, from: string, to: string): ActionButton[] {
  const isCut = (a: string, b: string): boolean => cluster.cuts.has(`${a}>${b}`);
  const direction = (a: string, b: string): ActionButton =>
    isCut(a, b)
      ? { text: `Heal ${a} → ${b}`, actions: [{ verb: 'heal', at: a, to: b }] }
      : { text: `Cut ${a} → ${b}`, actions: [{ verb: 'cut', at: a, to: b }] };
  return [
    {
      text: isCut(from, to) && isCut(to, from) ? 'Heal link' : 'Cut link',
      actions: toggleLink(cluster, from, to),
    },
    direction(from, to),
    direction(to, from),
  ];
}

/** Cuts a link in both directions, or heals it if both are already cut. */
export function toggleLink(cluster: ClusterState, from: string, to: string): readonly Action[] {
  const isCut = cluster.cuts.has(`${from}>${to}`) && cluster.cuts.has(`${to}>${from}`);
  const verb = isCut ? 'heal' : 'cut';
  return [
    { verb, at: from, to },
    { verb, at: to, to: from },
  ];
}

function clusterButtons(cluster: ClusterState): ActionButton[] {
  const nodes = [...cluster.servers.keys()];
  const cuts = Array.from(cluster.cuts, (direction): Action => {
    const [at, to] = direction.split('>') as [string, string];
    return { verb: 'heal', at, to };
  });
  return [
    { text: 'Cut all power', actions: nodes.map((node) => action(node, 'cut-power')) },
    { text: 'Start all', actions: nodes.flatMap((node) => [action(node, 'start'), action(node, 'resume')]) },
    ...(cuts.length === 0 ? [] : [{ text: 'Heal all links', actions: cuts }]),
  ];
}

/** The panel's content for a selection. */
export function panelContent(
  cluster: ClusterState,
  recording: Recording,
  choice: Choice | null,
): PanelContent {
  switch (choice?.type) {
    case 'host': {
      const { name } = choice;
      if (cluster.clients.has(name))
        return {
          title: `Client ${name}`,
          note: clientNote(cluster, name),
          buttons: clientButtons(cluster, name),
          answers: whyClient(cluster, name, recording.lastAsked(name, cluster.at)),
        };
      return {
        title: `Server ${name}`,
        note: '',
        buttons: serverButtons(cluster, name),
        answers: whyServer(cluster, name),
      };
    }
    case 'link': {
      const { from, to } = choice;
      return {
        title: `Link between ${from} and ${to}`,
        note: '',
        buttons: linkButtons(cluster, from, to),
        answers: [],
      };
    }
    case 'entry': {
      const { index, term } = choice;
      const text = recording.entry(index, term)?.text ?? '';
      return {
        title: `Entry ${index} of term ${term}`,
        note: text,
        buttons: [],
        answers: [whyEntry(cluster, choice)],
      };
    }
    default:
      return {
        title: 'The whole cluster',
        note: 'Select a server, client, link or entry. Drag a link sideways to cut it.',
        buttons: clusterButtons(cluster),
        answers: [],
      };
  }
}
