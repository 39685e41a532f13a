/** The playground's entry point: opens a run and renders it at the playback position. */

import { byId, html, keyedList, setText } from '../../shared/dom.ts';
import { makeLegend, Picture } from '../../shared/raft-diagram.ts';
import { leaderOf, type Scene } from '../scenes/scene.ts';
import { SCENES } from '../scenes/scenes.ts';
import type { Act } from '../world/interventions.ts';
import { type Choice, pullLink } from '../world/offers.ts';
import { countUpTo, type Glance, type Record } from '../world/record.ts';
import type { Start } from '../world/setting.ts';
import { formatPlace, type Place, parsePlace } from './address.ts';
import { Guide } from './guide.ts';
import { Logs } from './logs.ts';
import { Panel } from './panel.ts';
import { HEIGHT, placesOf, WIDTH } from './places.ts';
import { Player, rounded, type WorkerPort } from './player.ts';
import { type PlantedLine, Story } from './story.ts';
import { Transport } from './transport.ts';

const VERSION = document.documentElement.dataset.version ?? '';
const MOMENTS_SHOWN = 9;
/** A failing seed opens this long before the failure. */
const BEFORE_FAILURE_MS = 50;
/** An upper bound on the length of a simulator run. */
const SEED_MS_MAX = 3_600_000;

type Patched = PlantedLine & { readonly at: number; readonly length: number; readonly text: string };

const program = byId('worker').textContent ?? '';
const mistakes = JSON.parse(byId('mutations').textContent ?? '{}') as { readonly [name: string]: Patched };

function makeWorker(mistake: Patched | null): WorkerPort {
  const text =
    mistake === null
      ? program
      : program.slice(0, mistake.at) + mistake.text + program.slice(mistake.at + mistake.length);
  const url = URL.createObjectURL(new Blob([text], { type: 'text/javascript' }));
  const worker = new Worker(url);
  worker.addEventListener('error', (event) =>
    tellNotice(`The cluster’s worker has failed: ${event.message}`),
  );
  URL.revokeObjectURL(url);
  return worker as unknown as WorkerPort;
}

function tellNotice(words: string): void {
  const notice = byId('notice');
  setText(notice, words);
  notice.hidden = words === '';
}

/** The open run: its parameters and the components that render it. */
interface Opened {
  readonly scene: Scene | null;
  readonly place: Place;
  readonly player: Player;
  readonly story: Story | null;
  readonly picture: Picture;
  readonly logs: Logs;
  readonly guide: Guide | null;
}

let opened: Opened | null = null;
let choice: Choice | null = null;
let isStale = true;
const redraw = (): void => {
  isStale = true;
};
const shownKinds = makeLegend(byId('legend'), redraw);

function choose(next: Choice | null): void {
  choice = next;
  redraw();
}

function act(acts: readonly Act[]): void {
  opened?.player.act(...acts);
  redraw();
}

const panel = new Panel(byId('chosen'), { act, close: () => choose(null) });
const transport = new Transport({
  player: () => opened?.player ?? null,
  changed: redraw,
  settled: keepAddress,
});

// --- opening a run -----------------------------------------------------------------------------------------------------

function startOf(scene: Scene | null, place: Place): Start {
  return scene === null
    ? { type: 'seed', seed: place.seed ?? 1, faults: place.faults }
    : { type: 'stage', setting: scene.setting, interventions: place.interventions };
}

function open(place: Place): void {
  opened?.player.close();
  const scene =
    place.seed !== null && place.scene === ''
      ? null
      : (SCENES.find(({ name }) => name === place.scene) ?? SCENES[0]!);
  const mistake = scene?.mistake === undefined ? null : (mistakes[scene.mistake.name] ?? null);
  const begin = scene?.beginsAtMs ?? 0;
  const player = new Player(
    () => makeWorker(place.isRepaired ? null : mistake),
    startOf(scene, place),
    place.timeMs ?? (scene === null ? SEED_MS_MAX : begin),
  );
  transport.begin(begin);
  choice = null;
  const clients = scene?.setting.clients ?? ['c1', 'c2', 'c3', 'c4'];
  const count = scene?.setting.servers ?? ((place.seed ?? 1) % 6 === 0 ? 6 : 4);
  const servers = Array.from({ length: count }, (_, at) => `n${at + 1}`);
  const picture = new Picture({
    width: WIDTH,
    height: HEIGHT,
    places: placesOf(servers, clients),
    choose,
    pull: (from, to) => act(pullLink(player.record.glance(player.timeMs), from, to)),
  });
  byId('picture').replaceChildren(picture.element);
  const story = scene === null ? null : tellStory(scene, place, mistake);
  if (scene === null) tellSeed(place);
  opened = {
    scene,
    place,
    player,
    story,
    picture,
    guide: scene === null ? null : new Guide(scene, player),
    logs: new Logs(byId('strips'), servers, choose),
  };
  player.onNews = () => {
    if (scene === null && place.timeMs === null && player.end !== null && player.timeMs === player.knownMs)
      player.seek(player.knownMs - BEFORE_FAILURE_MS);
    redraw();
  };
  byId<HTMLSelectElement>('scenes').value = scene?.name ?? '';
  redraw();
}

function tellStory(scene: Scene, place: Place, mistake: Patched | null): Story {
  const next = SCENES[SCENES.indexOf(scene) + 1];
  return new Story(byId('story'), {
    scene,
    planted: mistake,
    isRepaired: place.isRepaired,
    repair: (isRepaired) => show({ scene: scene.name, isRepaired }),
    again: () => show({ scene: scene.name, isRepaired: place.isRepaired }),
    next: next === undefined ? null : () => show({ scene: next.name }),
  });
}

function tellSeed({ seed, faults }: Place): void {
  const only =
    faults === null ? '' : `, with only these faults from its schedule: ${faults.join(', ') || 'none'}`;
  byId('story').replaceChildren(
    html('h2', {}, `Seed ${seed} of the simulator`),
    html(
      'p',
      {},
      `This is the run of npm run sim -- --seed ${seed}${only}. It is read-only. The list below shows the injected faults; select one to jump to it.`,
    ),
  );
}

const NOWHERE: Place = {
  version: VERSION,
  scene: '',
  seed: null,
  faults: null,
  interventions: [],
  timeMs: null,
  isRepaired: false,
};

/** Opens a scene from its beginning. */
function show(place: Partial<Place>): void {
  const whole = { ...NOWHERE, ...place };
  tellNotice('');
  history.pushState(null, '', formatPlace(whole));
  open(whole);
}

/** Opens the run that the URL names. A link from another version cannot be replayed, because the run would differ. */
function openAddress(): void {
  const place = parsePlace(location.hash);
  const isOther = place.version !== '' && place.version !== VERSION;
  const isReplay = place.interventions.length > 0 || place.timeMs !== null;
  tellNotice(
    isOther && isReplay
      ? `This link was created with playground version ${place.version}, but this page has version ${VERSION}. It cannot replay the link’s actions, so it starts from the beginning.`
      : '',
  );
  open(isOther ? { ...place, interventions: [], timeMs: null } : place);
}

// --- the URL -----------------------------------------------------------------------------------------------------------

function presentPlace(): Place | null {
  if (opened === null) return null;
  const { scene, place, player } = opened;
  const { timeMs, interventions } = player;
  return {
    ...place,
    version: VERSION,
    scene: scene?.name ?? '',
    timeMs: rounded(timeMs),
    interventions: interventions.filter(({ nowMs }) => nowMs <= timeMs),
  };
}

function keepAddress(): void {
  const place = presentPlace();
  if (place !== null) history.replaceState(null, '', formatPlace(place));
}

byId('share').addEventListener('click', () => {
  keepAddress();
  const done = (words: string): void => {
    setText(byId('share'), words);
    setTimeout(() => setText(byId('share'), 'Copy link'), 2_000);
  };
  navigator.clipboard?.writeText(location.href).then(
    () => done('Copied'),
    () => done('It is in the address bar'),
  ) ?? done('It is in the address bar');
});

// --- drawing -----------------------------------------------------------------------------------------------------------

const fillState = keyedList<readonly [string, string], HTMLDivElement>(
  byId('state'),
  ([name]) => name,
  ([name]) => html('div', {}, html('dt', {}, name), html('dd')),
  (element, [, words]) => setText(element.lastElementChild as Element, words),
);

function drawState({ locks, clients, at }: Glance): void {
  const held = (locks?.locks ?? []).filter(({ holders, queue }) => holders.length + queue.length > 0);
  const lines = held.map(({ lock, holders, queue }): readonly [string, string] => {
    const words = holders.map(({ client, token }) => {
      const until = clients.get(client)?.held?.until ?? 0;
      const left = until > at ? `, for ${((until - at) / 1_000).toFixed(1)} s more` : '';
      return `${client} with token ${token}${left}`;
    });
    return [
      `Lock ${lock}`,
      `${words.join('; ') || 'free'}${queue.length === 0 ? '' : ` · waiting: ${queue.join(', ')}`}`,
    ];
  });
  fillState([
    ...(lines.length === 0 ? [['Locks', 'all free'] as const] : lines.slice(0, 4)),
    ['Log file_0', locks?.records.join(' ') || 'empty'],
    ['Key x', locks?.value || 'has no value'],
  ]);
}

const fillMoments = keyedList<Record['moments'][number], HTMLLIElement>(
  byId('event-list'),
  ({ at, words }) => `${at} ${words}`,
  ({ at, kind, words }) => {
    const go = html('button', { type: 'button', class: 'quiet' }, transport.clockOf(at));
    go.addEventListener('click', () => {
      opened?.player.seek(at);
      redraw();
    });
    return html('li', { class: kind }, words, go);
  },
  () => {},
);

function draw(): void {
  if (opened === null) return;
  const { player, picture, logs, story, scene } = opened;
  const { record, timeMs } = player;
  const glance = record.glance(timeMs);
  const flights = record.underWay(timeMs).filter(({ kind }) => shownKinds.has(kind));
  picture.draw(glance, flights, choice?.type === 'entry' ? null : choice);
  logs.draw(glance, record, choice);
  panel.draw(glance, record, choice, scene !== null);
  drawState(glance);
  const begin = scene?.beginsAtMs ?? 0;
  const known = countUpTo(record.moments, ({ at }) => at, timeMs);
  fillMoments(
    record.moments
      .slice(Math.max(0, known - MOMENTS_SHOWN), known)
      .filter(({ at }) => at >= begin)
      .reverse(),
  );
  const { done = 0, missed = null } = opened.guide?.state ?? {};
  // With the bug fixed, the scene's tasks cannot be completed, so show no hint.
  story?.draw(done, opened.place.isRepaired ? null : missed);
  transport.draw();
}

let framedAt = performance.now();
function frame(now: number): void {
  if (opened !== null) {
    const { player, guide } = opened;
    const before = player.timeMs;
    (guide ?? player).frame(now - framedAt);
    if (isStale || player.timeMs !== before) {
      isStale = false;
      draw();
    } else if (player.replayed !== null) transport.draw();
  }
  framedAt = now;
  requestAnimationFrame(frame);
}

function fillScenes(): void {
  const groups = [
    ['How it works', SCENES.filter(({ mistake }) => mistake === undefined)],
    ['Break it', SCENES.filter(({ mistake }) => mistake !== undefined)],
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
      return opened?.player;
    },
    state: () => opened?.player.record.glance(opened.player.timeMs),
    seek: (timeMs: number) => {
      opened?.player.seek(timeMs);
      redraw();
    },
    leader: () => {
      const player = opened?.player;
      return player === undefined ? null : leaderOf(player.record.glance(player.timeMs));
    },
  },
});

fillScenes();
addEventListener('hashchange', openAddress);
addEventListener('popstate', openAddress);
openAddress();
requestAnimationFrame(frame);
