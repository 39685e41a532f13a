import test from 'ava';
import type { Client } from '#core/index.ts';
import type { Context } from '#host/parsing/command.ts';
import { Signals } from '#host/process/signals.ts';
import { acquireLock, type HoldOptions } from '#service-manager/lock/acquire.ts';

const OPTIONS: HoldOptions = {
  name: 'files',
  shared: false,
  slots: null,
  ttlMs: null,
  waitMs: null,
  try: false,
  conflictExit: 1,
  progressLabel: '',
};

test('acquireLock: a signal that arrived while the client was connecting ends the command', async (t) => {
  const signals = new Signals();
  signals.dispatch('SIGTERM');
  const context = { output: { errorIsTerminal: false } } as Context;
  const client = { lock: async () => t.fail('the lock was requested') } as unknown as Client;
  await t.throwsAsync(acquireLock({ context, client, options: OPTIONS, signals }), {
    message: 'Stopped waiting for lock "files": SIGTERM',
  });
});
