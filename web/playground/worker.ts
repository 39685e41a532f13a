/**
 * Runs the cluster in a Web Worker, so that the page stays responsive.
 *
 * The simulator needs the microtask queue drained between events, and a browser drains it after each callback. The
 * worker therefore registers many listeners for one message, each of which runs one step. That is far cheaper than one
 * message per step.
 */

import type { FromWorker, ToWorker } from './protocol.ts';
import { Runner } from './runner.ts';

/**
 * The simulator steps per message: enough to amortize the message's cost, and few enough to handle the page's commands
 * promptly.
 */
const STEPS_PER_MESSAGE = 256;
/** The interval between progress reports during a long replay. */
const PROGRESS_INTERVAL_MS = 100;

const scope = globalThis as unknown as {
  postMessage(message: FromWorker): void;
  onmessage: ((event: { readonly data: ToWorker }) => void) | null;
};

let reportedAt = 0;
const runner = new Runner((message) => {
  scope.postMessage(message);
  reportedAt = performance.now();
}, null);

const { port1, port2 } = new MessageChannel();
for (let count = 0; count < STEPS_PER_MESSAGE; count++)
  port1.addEventListener('message', () => runner.step());
port1.addEventListener('message', () => {
  if (!runner.isBusy) return;
  if (performance.now() - reportedAt > PROGRESS_INTERVAL_MS) runner.report();
  port2.postMessage(null);
});
port1.start();

scope.onmessage = ({ data }) => {
  const wasBusy = runner.isBusy;
  runner.handle(data);
  if (wasBusy || !runner.isBusy) return;
  reportedAt = performance.now();
  port2.postMessage(null);
};
