// The console's entry point: stores the agent's views and events, and renders them.

import type { ClusterView } from '../../agent/api.ts';
import { faultWords } from '../../agent/faults/describe.ts';
import { byId, setText } from '../shared/dom.ts';
import { createStanding } from './active-faults.ts';
import { createPicture } from './cluster-diagram.ts';
import { Composer } from './composer.ts';
import { healAll, healFault, listen, pauseHolder, tokenFromAddress } from './connection.ts';
import { detailsOf } from './details.ts';
import { createEventList } from './event-list.ts';
import type { Frame, Place } from './frame.ts';
import { createHeadline, STALE_AFTER_MS } from './headline.ts';
import { afterHappening, afterView, NO_HISTORY } from './history.ts';
import { createLecture } from './lecture.ts';
import { createLocks } from './lock-queues.ts';
import { PageClock } from './page-clock.ts';
import { Replay } from './replay/replay.ts';
import { createScenario } from './scenario.ts';
import { createSheet } from './sheet.ts';
import { createStrips } from './strips.ts';
import { createTimeLine } from './timeline.ts';

/** The refresh interval of countdowns. */
const DRAW_EVERY_MS = 250;

const clock = new PageClock(() => performance.now());
let view: ClusterView | null = null;
let viewAtMs = 0;
let history = NO_HISTORY;
let isResting = false;
/** The command that restarts the agent's lab. */
let again: string | null = null;
/** Whether the agent's address refuses connections. */
let isGone = false;

// Must run first, because it removes the token from the URL.
const token = tokenFromAddress();
const sheet = createSheet();
const lecture = createLecture(() => {
  sheet.close();
  draw();
});
const composer = new Composer({
  token,
  onChoose: () => draw(),
  onToken: () => sheet.open(document.activeElement),
  onBegun: () => sheet.close(),
});
const picture = createPicture((place) => choose(place), lecture.stage);
const drawStanding = createStanding((fault) => {
  void composer.attempt(
    fault === null
      ? { act: healAll, done: 'All faults healed.' }
      : { act: (given) => healFault(fault.id, given), done: `Healed: ${faultWords(fault)}.` },
  );
});
function pause(lock: string): void {
  const done = `The holder of “${lock}” is paused for longer than its lease.`;
  // The form displays any error.
  void composer
    .attempt({ act: (given) => pauseHolder(lock, given), done })
    .then((isDone) => isDone || sheet.open(document.activeElement));
}
const drawLocks = createLocks({ onPause: pause, isOne: lecture.isOn });
const drawTimeLine = createTimeLine();
const drawStrips = createStrips();
const drawEvents = createEventList(lecture.isOn);
const drawHeadline = createHeadline();
const drawScenario = createScenario();
new Replay(() => view?.nodes.map(({ id }) => id) ?? []);

/** Called when the user selects a target in the diagram. */
function choose(place: Place): void {
  composer.choose(place);
  sheet.open(document.activeElement);
}

byId('split').addEventListener('click', () => {
  composer.chooseSides();
  sheet.open(byId('split'));
});

function draw(): void {
  if (view === null || isResting) return;
  const nowMs = clock.now();
  drawHeadline(view, nowMs - viewAtMs, { isGone, again, token: composer.token() });
  // Freeze the diagram while disconnected, because the servers may still be healthy.
  const passedMs = Math.min(nowMs - viewAtMs, STALE_AFTER_MS);
  const frame: Frame = { view, passedMs, nowMs: viewAtMs + passedMs, history };
  const place = composer.chosen();
  byId('split').hidden = view.nodes.length < 2;
  drawScenario(view.scenario);
  picture.render(frame, place);
  setText(byId('details'), place === null ? '' : detailsOf(view, place));
  drawStanding(frame);
  drawStrips(frame);
  drawLocks(frame);
  drawEvents(frame);
}

let isDue = false;
/** Coalesces a burst of events, such as the backlog after page load, into one render. */
function drawSoon(): void {
  if (isDue) return;
  isDue = true;
  setTimeout(() => {
    isDue = false;
    draw();
  });
}

listen({
  onView(next, isFresh) {
    clock.heard(next.clockMs, isFresh);
    const nowMs = clock.now();
    const isFirst = view === null;
    view = next;
    viewAtMs = nowMs;
    isGone = false;
    history = afterView(history, next, nowMs);
    composer.update(next);
    draw();
    drawTimeLine({ view: next, passedMs: 0, nowMs, history });
    if (isFirst) document.body.classList.add('ready');
  },
  onHappening(happening) {
    history = afterHappening(history, happening, clock.now());
    drawSoon();
  },
  onLab(command) {
    again = command;
  },
  onGone() {
    isGone = true;
  },
  onRefused() {
    const words = 'Too many pages are open at this agent. Retrying …';
    if (view === null) setText(byId('connection'), words);
  },
  onRest(resting) {
    isResting = resting;
    // A background tab shows only its title, which must not report stale state.
    if (resting) document.title = 'bramble';
  },
});
setInterval(draw, DRAW_EVERY_MS);
