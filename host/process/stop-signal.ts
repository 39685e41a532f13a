/** Abort signals for the commands that run until they are stopped. */

import process from 'node:process';
import { whenAborted } from '../../core/client/callbacks.ts';
import type { Context } from '../parsing/command.ts';
import { isUnderNohup } from './nohup.ts';
import { watchParentPipe } from './parent-pipe.ts';
import { Signals } from './signals.ts';

/** Aborted when this process receives a signal, or when the program that started it dies. */
export function stopSignal(context: Pick<Context, 'onEnd'>): AbortSignal {
  const stop = new AbortController();
  const signals = new Signals();
  signals.setHandler((signal) => {
    if (signal !== 'SIGHUP' || !isUnderNohup(process.env)) stop.abort();
  });
  context.onEnd(signals.listen());
  watchParentPipe(() => stop.abort());
  return stop.signal;
}

/** Resolves when one of `signals` is aborted. With `AbortSignal.any`, Node would retain an abandoned caller for ever. */
export async function untilAborted(...signals: AbortSignal[]): Promise<void> {
  if (signals.some(({ aborted }) => aborted)) return;
  const { promise, resolve } = Promise.withResolvers<void>();
  const subscriptions = signals.map((signal) => whenAborted(signal, () => resolve()));
  await promise;
  for (const unsubscribe of subscriptions) unsubscribe();
}
