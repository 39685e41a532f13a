/** Abort signals for the commands that run until they are stopped. */

import { once } from 'node:events';
import process from 'node:process';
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

/** Resolves when one of `signals` is aborted. */
export async function untilAborted(...signals: AbortSignal[]): Promise<void> {
  const signal = AbortSignal.any(signals);
  if (!signal.aborted) await once(signal, 'abort');
}
