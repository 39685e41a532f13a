/** The playground's entry point: opens a run and renders it at the playback position. */

import { byId, html, keyedList, setText } from '../../shared/dom.ts';
import { makeLegend, RaftDiagram } from '../../shared/raft-diagram.ts';
import type { MutatedCode } from '../protocol.ts';
import { currentLeader, type Scene } from '../scenes/scene.ts';
import { SCENES } from '../scenes/scenes.ts';
import { type Choice, toggleLink } from '../world/actions.ts';
import type { Action } from '../world/interventions.ts';
import { type ClusterState, countUpTo, type Recording } from '../world/recording.ts';
import type { Start } from '../world/setting.ts';
import { Address } from './address.ts';
import { PlaybackControls } from './controls.ts';
import { Guide } from './guide.ts';
import { layoutHosts } from './layout.ts';
import { Logs } from './logs.ts';
import { Panel } from './panel.ts';
import { Player, roundUpToMicros, type WorkerPort } from './player.ts';
import { Story } from './story.ts';
import { formatUrlState, parseUrlState, type UrlState } from './url-state.ts';

const VERSION = document.documentElement.dataset.version ?? '';
const HIGHLIGHTS_SHOWN = 9;
/** A failing seed opens this long before the failure. */
const BEFORE_FAILURE_MS = 50;
/** An upper bound on the length of a simulator run. */
const SEED_MS_MAX = 3_600_000;

type MutationPatch = MutatedCode & { readonly at: number; readonly length: number; readonly text: string };

const program = byId('worker').textContent ?? '';
const mutations = JSON.parse(byId('mutations').textContent ?? '{}') as {
  readonly [name: string]: MutationPatch;
};

function makeWorker(mutation: MutationPatch | null): WorkerPort {
  const text =
    mutation === null
      ? program
      : program.slice(0, mutation.at) + mutation.text + program.slice(mutation.at + mutation.length);
  const url = URL.createObjectURL(new Blob([text], { type: 'text/javascript' }));
  const worker = new Worker(url);
  worker.addEventListener('error', (event) =>
    showNotice(`The cluster’s worker has failed: ${event.message}`),
  );
  URL.revokeObjectURL(url);
  return worker as unknown as WorkerPort;
}

function showNotice(text: string): void {
  const notice = byId('notice');
  setText(notice, text);
  notice.hidden = text === '';
}

/** The open run: its parameters and the components that render it. */
interface OpenRun {
  readonly scene: Scene | null;
  readonly urlState: UrlState;
  readonly player: Player;
  readonly story: Story | null;
  readonly diagram: RaftDiagram;
  readonly logs: Logs;
  readonly guide: Guide | null;
}

let run: OpenRun | null = null;
let choice: Choice | null = null;
let needsRedraw = true;
const redraw = (): void => {
  needsRedraw = true;
};
const shownKinds = makeLegend(byId('legend'), redraw);

function choose(next: Choice | null): void {
  choice = next;
  redraw();
}

function act(actions: readonly Action[]): void {
  run?.player.act(...actions);
  redraw();
}

const panel = new Panel(byId('chosen'), { act, close: () => choose(null) });
const controls = new PlaybackControls({
  player: () => run?.player ?? null,
  onChange: redraw,
});
const address = new Address();

// --- opening a run -----------------------------------------------------------------------------------------------------

function startParameters(scene: Scene | null, urlState: UrlState): Start {
  return scene === null
    ? { type: 'seed', seed: urlState.seed ?? 1, faults: urlState.faults }
    : { type: 'stage', setting: scene.setting, interventions: urlState.interventions };
}

function open(urlState: UrlState): void {
  run?.player.close();
  address.reset();
  const scene =
    urlState.seed !== null && urlState.scene === ''
      ? null
      : (SCENES.find(({ name }) => name === urlState.scene) ?? SCENES[0]!);
  const mutation = scene?.mutation === undefined ? null : (mutations[scene.mutation.name] ?? null);
  const begin = scene?.beginsAtMs ?? 0;
  const player = new Player(
    () => makeWorker(urlState.isFixed ? null : mutation),
    startParameters(scene, urlState),
    urlState.timeMs ?? (scene === null ? SEED_MS_MAX : begin),
  );
  controls.begin(begin);
  choice = null;
  const clients = scene?.setting.clients ?? ['c1', 'c2', 'c3', 'c4'];
  const count = scene?.setting.servers ?? ((urlState.seed ?? 1) % 6 === 0 ? 6 : 4);
  const servers = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const diagram = new RaftDiagram({
    ...layoutHosts(servers, clients),
    select: choose,
    onCut: (from, to) => act(toggleLink(player.recording.stateAt(player.timeMs), from, to)),
  });
  byId('picture').replaceChildren(diagram.element);
  const story = scene === null ? null : showStory(scene, urlState, mutation);
  if (scene === null) showSeed(urlState);
  run = {
    scene,
    urlState,
    player,
    story,
    diagram,
    guide: scene === null ? null : new Guide(scene, player),
    logs: new Logs(byId('strips'), servers, choose),
  };
  player.onUpdate = () => {
    if (scene === null && urlState.timeMs === null && player.end !== null && player.timeMs === player.knownMs)
      player.seek(player.knownMs - BEFORE_FAILURE_MS);
    redraw();
  };
  byId<HTMLSelectElement>('scenes').value = scene?.name ?? '';
  redraw();
}

function showStory(scene: Scene, urlState: UrlState, mutation: MutationPatch | null): Story {
  const next = SCENES[SCENES.indexOf(scene) + 1];
  return new Story(byId('story'), {
    scene,
    mutation,
    isFixed: urlState.isFixed,
    setFixed: (isFixed) => show({ scene: scene.name, isFixed }),
    restart: () => show({ scene: scene.name, isFixed: urlState.isFixed }),
    next: next === undefined ? null : () => show({ scene: next.name }),
  });
}

function showSeed({ seed, faults }: UrlState): void {
  const faultsNote =
    faults === null ? '' : `, with only these faults from its schedule: ${faults.join(', ') || 'none'}`;
  byId('story').replaceChildren(
    html('h2', {}, `Seed ${seed} of the simulator`),
    html(
      'p',
      {},
      `This is the run of npm run sim -- --seed ${seed}${faultsNote}. It is read-only. The list below shows the injected faults; select one to jump to it.`,
    ),
  );
}

const DEFAULT_URL_STATE: UrlState = {
  version: VERSION,
  scene: '',
  seed: null,
  faults: null,
  interventions: [],
  timeMs: null,
  isFixed: false,
};

/** Opens a scene from its beginning. */
function show(urlState: Partial<UrlState>): void {
  const fullState = { ...DEFAULT_URL_STATE, ...urlState };
  showNotice('');
  history.pushState(null, '', formatUrlState(fullState));
  open(fullState);
}

/** Opens the run that the URL names. If it cannot be replayed exactly, says so and starts from the beginning. */
function openUrl(): void {
  const { urlState, isWhole } = parseUrlState(location.hash);
  const { version, scene, interventions, timeMs } = urlState;
  const isOtherVersion = version !== VERSION && (interventions.length > 0 || timeMs !== null);
  const problem = !isWhole
    ? 'This link is cut off or damaged, so the page starts from the beginning. Copy the whole link again.'
    : scene !== '' && !SCENES.some(({ name }) => name === scene)
      ? `There is no scene “${scene}”, so this is the first one. The link may be cut off.`
      : isOtherVersion
        ? `This link was created with playground version ${version}, but this page has version ${VERSION}. It cannot replay the link’s actions, so it starts from the beginning.`
        : '';
  showNotice(problem);
  open(problem === '' ? urlState : { ...urlState, interventions: [], timeMs: null });
}

// --- the URL -----------------------------------------------------------------------------------------------------------

/** The moment on the screen. Null while a link is still being replayed, so that the address keeps that link. */
function currentUrlState(): UrlState | null {
  if (run === null || !run.player.isOpen) return null;
  const { scene, urlState, player } = run;
  const { timeMs, interventions } = player;
  return {
    ...urlState,
    version: VERSION,
    scene: scene?.name ?? '',
    timeMs: roundUpToMicros(timeMs),
    interventions: interventions.filter(({ nowMs }) => nowMs <= timeMs),
  };
}

/** True from a press of “Copy link” until the run has all of the user's actions, which may take a replay. */
let isLinkWanted = false;

byId('share').addEventListener('click', () => {
  isLinkWanted = true;
  setText(byId('share'), 'Copying …');
  copyLinkWhenWhole();
});

function copyLinkWhenWhole(): void {
  if (!isLinkWanted || run?.player.hasPendingActions) return;
  isLinkWanted = false;
  const moment = currentUrlState();
  if (moment !== null) address.write(moment);
  const showFeedback = (text: string): void => {
    setText(byId('share'), text);
    setTimeout(() => setText(byId('share'), 'Copy link'), 2_000);
  };
  navigator.clipboard?.writeText(location.href).then(
    () => showFeedback('Copied'),
    () => showFeedback('It is in the address bar'),
  ) ?? showFeedback('It is in the address bar');
}

// --- drawing -----------------------------------------------------------------------------------------------------------

const fillState = keyedList<readonly [string, string], HTMLDivElement>(
  byId('state'),
  ([name]) => name,
  ([name]) => html('div', {}, html('dt', {}, name), html('dd')),
  (element, [, text]) => setText(element.lastElementChild as Element, text),
);

function drawState({ locks, clients, at }: ClusterState): void {
  const held = (locks?.locks ?? []).filter(({ holders, queue }) => holders.length + queue.length > 0);
  const lines = held.map(({ lock, holders, queue }): readonly [string, string] => {
    const text = holders.map(({ client, token }) => {
      const until = clients.get(client)?.held?.until ?? 0;
      const leaseNote = until > at ? `, for ${((until - at) / 1_000).toFixed(1)} s more` : '';
      return `${client} with token ${token}${leaseNote}`;
    });
    return [
      `Lock ${lock}`,
      `${text.join('; ') || 'free'}${queue.length === 0 ? '' : ` · waiting: ${queue.join(', ')}`}`,
    ];
  });
  fillState([
    ...(lines.length === 0 ? [['Locks', 'all free'] as const] : lines.slice(0, 4)),
    ['Log file_0', locks?.records.join(' ') || 'empty'],
    ['Key x', locks?.value || 'has no value'],
  ]);
}

const fillHighlights = keyedList<Recording['highlights'][number], HTMLLIElement>(
  byId('event-list'),
  ({ at, text }) => `${at} ${text}`,
  ({ at, kind, text }) => {
    const go = html('button', { type: 'button', class: 'quiet' }, controls.formatTime(at));
    go.addEventListener('click', () => {
      run?.player.seek(at);
      redraw();
    });
    return html('li', { class: kind }, text, go);
  },
  () => {},
);

function draw(): void {
  if (run === null) return;
  const { player, diagram, logs, story, scene } = run;
  const { recording, timeMs } = player;
  const cluster = recording.stateAt(timeMs);
  const flights = recording.inFlight(timeMs).filter(({ kind }) => shownKinds.has(kind));
  diagram.draw(cluster, flights, choice?.type === 'entry' ? null : choice);
  logs.draw(cluster, recording, choice);
  panel.draw(cluster, recording, choice, scene !== null);
  drawState(cluster);
  const begin = scene?.beginsAtMs ?? 0;
  const highlightCount = countUpTo(recording.highlights, ({ at }) => at, timeMs);
  fillHighlights(
    recording.highlights
      .slice(Math.max(0, highlightCount - HIGHLIGHTS_SHOWN), highlightCount)
      .filter(({ at }) => at >= begin)
      .reverse(),
  );
  const { done = 0, missed = null } = run.guide?.state ?? {};
  // With the bug fixed, the scene's tasks cannot be completed, so show no hint.
  story?.draw(done, run.urlState.isFixed ? null : missed);
  controls.draw();
}

let lastFrameAt = performance.now();
function frame(now: number): void {
  if (run !== null) {
    const { player, guide } = run;
    const before = player.timeMs;
    (guide ?? player).frame(now - lastFrameAt);
    if (needsRedraw || player.timeMs !== before) {
      needsRedraw = false;
      draw();
    } else if (player.replayProgress !== null) controls.draw();
    const moment = currentUrlState();
    if (moment !== null) address.follow(moment, player.isPlaying);
    copyLinkWhenWhole();
  }
  lastFrameAt = now;
  requestAnimationFrame(frame);
}

function fillScenes(): void {
  const groups = [
    ['How it works', SCENES.filter(({ mutation }) => mutation === undefined)],
    ['Break it', SCENES.filter(({ mutation }) => mutation !== undefined)],
  ] as const;
  const select = byId<HTMLSelectElement>('scenes');
  select.append(
    ...groups.map(([label, scenes]) =>
      html('optgroup', { label }, ...scenes.map(({ name, title }) => html('option', { value: name }, title))),
    ),
  );
  select.addEventListener('change', () => show({ scene: select.value }));
}

/** Exposes the run to tests and to the browser's developer console. */
Object.assign(globalThis, {
  playground: {
    get player() {
      return run?.player;
    },
    state: () => run?.player.recording.stateAt(run.player.timeMs),
    seek: (timeMs: number) => {
      run?.player.seek(timeMs);
      redraw();
    },
    leader: () => {
      const player = run?.player;
      return player === undefined ? null : currentLeader(player.recording.stateAt(player.timeMs));
    },
  },
});

fillScenes();
addEventListener('hashchange', openUrl);
addEventListener('popstate', openUrl);
openUrl();
requestAnimationFrame(frame);
