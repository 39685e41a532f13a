// The console's entry point: stores the agent's views and events, and renders them.

import type { ClusterView } from '../../agent/api.ts';
import { labApiToken } from '../../agent/console/lab-api-token.ts';
import type { TrendSample } from '../../agent/console-api.ts';
import { describeFault } from '../../agent/faults/describe.ts';
import { byId, setText } from '../shared/dom.ts';
import { flipBit, healAll, healFault, listen, pauseHolder, takeTokenFromUrl } from './connection.ts';
import { createClusterDiagram } from './diagram/cluster-diagram.ts';
import { describeTarget } from './diagram/details.ts';
import { createEventList } from './events/event-list.tsx';
import { createActiveFaultList } from './faults/active-faults.tsx';
import { FaultForm } from './faults/fault-form.tsx';
import { createSheet } from './faults/sheet.ts';
import type { FaultTarget, Frame } from './frame.ts';
import { applyEvent, applyTrend, applyView, NO_HISTORY } from './history.ts';
import { hmacOfPage } from './hmac.ts';
import { createLecture } from './lecture.ts';
import { startPages } from './pages/app.tsx';
import { STALE_AFTER_MS } from './pages/pacing.ts';
import { currentRoute } from './pages/router.ts';
import { apiToken, readAgent, setApiToken } from './pages/session.ts';
import { clock, labCommand, latestView } from './pages/state.ts';
import { drawHeadline } from './panels/headline.tsx';
import { createLocks } from './panels/lock-queues.tsx';
import { createStrips } from './panels/log-strips.tsx';
import { drawScenario } from './panels/scenario.tsx';
import { drawTimeline } from './panels/timeline.tsx';
import { Replay } from './replay/replay.tsx';
import { ignoreStrayClicks } from './stray-clicks.ts';

/** The refresh interval of countdowns. */
const DRAW_INTERVAL_MS = 250;

let view: ClusterView | null = null;
let viewAtMs = 0;
let history = NO_HISTORY;
let isSuspended = false;
/** Whether the agent's address refuses connections. */
let isUnreachable = false;

// Must run first, because it removes the token from the URL.
const token = takeTokenFromUrl(() => setApiToken(null));
// Opening a restarted lab's URL in the same tab changes only the fragment.
addEventListener('hashchange', ({ newURL }) => /[#&]token=/.test(newURL) && location.reload());
ignoreStrayClicks();
const sheet = createSheet();
const lecture = createLecture(() => {
  sheet.close();
  draw();
});
const faultForm = new FaultForm({
  token,
  onSelect: () => draw(),
  onTokenPrompt: () => sheet.open(document.activeElement),
  onInjected: () => sheet.close(),
});
const diagram = createClusterDiagram((target) => select(target), lecture.viewport);
const drawActiveFaults = createActiveFaultList((fault) => {
  void faultForm.attempt(
    fault === null
      ? { act: healAll, successMessage: 'All faults healed.' }
      : {
          act: (agentToken) => healFault(fault.id, agentToken),
          successMessage: `Healed: ${describeFault(fault)}.`,
        },
  );
});
async function pause(lock: string): Promise<void> {
  const successMessage = `The holder of “${lock}” is paused for longer than its lease.`;
  const isDone = await faultForm.attempt({
    act: (agentToken) => pauseHolder(lock, agentToken),
    successMessage,
  });
  // The form displays the error.
  if (!isDone) sheet.open(document.activeElement);
}
const drawLocks = createLocks({ onPause: pause, showsOneLock: lecture.isOn });
const drawStrips = createStrips();
const drawEvents = createEventList(lecture.isOn);
new Replay(() => view?.nodes.map(({ id }) => id) ?? []);

/** Called when the user selects a target in the diagram. */
function select(target: FaultTarget): void {
  faultForm.select(target);
  sheet.open(document.activeElement);
}

byId('split').addEventListener('click', () => {
  faultForm.selectSides();
  sheet.open(byId('split'));
});

byId('flip').addEventListener('click', async () => {
  const target = faultForm.selection();
  const node = target?.type === 'server' ? target.node : (view?.leader ?? view?.node ?? '');
  const isDone = await faultForm.attempt({
    act: (agentToken) => flipBit(node, agentToken),
    progressMessage: 'Waiting for the servers to check their disks, which finds the flipped bit.',
    successMessage: `Flipped a bit in a record on ${node}’s disk. The events show its repair.`,
  });
  if (!isDone) sheet.open(byId('flip'));
});

function draw(): void {
  if (view === null || isSuspended) return;
  const nowMs = clock.now();
  const restartCommand = labCommand.value;
  drawHeadline(view, nowMs - viewAtMs, { isUnreachable, restartCommand, token: faultForm.token() });
  if (currentRoute.value.page !== 'cluster') return;
  // Freeze the diagram while disconnected, because the servers may still be healthy.
  const elapsedMs = Math.min(nowMs - viewAtMs, STALE_AFTER_MS);
  const frame: Frame = { view, elapsedMs, nowMs: viewAtMs + elapsedMs, history };
  const target = faultForm.selection();
  byId('split').hidden = view.nodes.length < 2;
  byId('flip').hidden = view.nodes.length < 2 || restartCommand === null;
  drawScenario(frame);
  diagram.render(frame, target);
  setText(byId('details'), target === null ? '' : describeTarget(view, target));
  drawActiveFaults(frame);
  drawStrips(frame);
  drawLocks(frame);
  drawEvents(frame);
}

let isDrawScheduled = false;
/** Coalesces a burst of events, such as the backlog after page load, into one render. */
function drawSoon(): void {
  if (isDrawScheduled) return;
  isDrawScheduled = true;
  setTimeout(() => {
    isDrawScheduled = false;
    draw();
  });
}

/** Fills the timeline with what the agent recorded before the page was loaded. Without it, the timeline starts empty. */
async function loadTrend(offsetMs: number): Promise<void> {
  const trend = await readAgent<{ samples: TrendSample[] }>('history', {}, AbortSignal.timeout(10_000)).catch(
    () => null,
  );
  if (trend !== null) history = applyTrend(history, trend.samples, offsetMs);
}

startPages(() => {
  sheet.close();
  draw();
});
listen({
  onView(next, isFresh) {
    clock.observe(next.clockMs, isFresh);
    const nowMs = clock.now();
    const isFirst = view === null;
    view = next;
    viewAtMs = nowMs;
    isUnreachable = false;
    history = applyView(history, next, nowMs);
    faultForm.update(next);
    draw();
    latestView.set({ view: next, atMs: nowMs });
    if (currentRoute.value.page === 'cluster') drawTimeline(history, nowMs);
    if (!isFirst) return;
    document.body.classList.add('ready');
    void loadTrend(nowMs - next.clockMs);
  },
  onEvent(event) {
    history = applyEvent(history, event, clock.now());
    drawSoon();
  },
  onLab(command) {
    labCommand.set(command);
    if (token !== '' && apiToken.value === null) setApiToken(labApiToken(token, hmacOfPage));
  },
  onUnreachable() {
    isUnreachable = true;
  },
  onRefused() {
    const message = 'Too many pages are open at this agent. Retrying …';
    if (view === null) setText(byId('connection'), message);
  },
  onSuspend(suspended) {
    isSuspended = suspended;
    // A background tab shows only its title, which must not report stale state.
    if (suspended) document.title = 'bramble';
  },
});
setInterval(draw, DRAW_INTERVAL_MS);
