/**
 * Runs the cluster in a worker of the browser, so that the page stays smooth.
 *
 * The simulator needs all microtasks to run between two events. A browser runs them after each callback that it calls
 * itself. So many listeners wait for one message, and each of them takes one step: that is far cheaper than a message
 * for each step.
 */

import type { FromWorker, ToWorker } from './protocol.ts';
import { Runner } from './runner.ts';

/** Enough to hide what a message costs, and few enough for the worker to hear the page in between. */
const STEPS_PER_MESSAGE = 256;
/** How long a long replay may be silent. */
const PROGRESS_MS = 100;

const scope = globalThis as unknown as {
  postMessage(message: FromWorker): void;
  onmessage: ((event: { readonly data: ToWorker }) => void) | null;
};

let toldAt = 0;
const runner = new Runner((message) => {
  scope.postMessage(message);
  toldAt = performance.now();
}, null);

const { port1, port2 } = new MessageChannel();
for (let count = 0; count < STEPS_PER_MESSAGE; count++)
  port1.addEventListener('message', () => runner.step());
port1.addEventListener('message', () => {
  if (!runner.isBusy) return;
  if (performance.now() - toldAt > PROGRESS_MS) runner.tell();
  port2.postMessage(null);
});
port1.start();

scope.onmessage = ({ data }) => {
  const wasBusy = runner.isBusy;
  runner.hear(data);
  if (wasBusy || !runner.isBusy) return;
  toldAt = performance.now();
  port2.postMessage(null);
};
