/** Injects pauses and kills. Once another program has resumed or restarted the server, such a fault is over. */

import type { Backend, Effect } from './backend.ts';
import type { ProcessFault } from './guard-protocol.ts';
import { heldForMs, hold, isStopped, releaseHold, signal, whenStopped } from './process.ts';
import { isRunning, isSameProcess } from './server-process.ts';

export class SignalInjector implements Backend<ProcessFault> {
  readonly #directory: string;
  readonly #started = new Set<string>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  async reconcile(wanted: readonly ProcessFault[], ended: readonly ProcessFault[]) {
    for (const { id, kind, target } of ended) {
      if (kind === 'kill') await releaseHold(this.#directory);
      else if (isSameProcess(target)) signal(target.pid, 'SIGCONT');
      this.#started.delete(id);
    }
    const effects = new Map<string, Effect>();
    for (const fault of wanted) {
      if (!this.#started.has(fault.id)) await this.#start(fault);
      if (await this.#isInEffect(fault)) effects.set(fault.id, { newPackets: null });
    }
    return effects;
  }

  async #start({ id, kind, target, endsAt }: ProcessFault): Promise<void> {
    const { pid } = target;
    if (kind === 'kill') await hold(this.#directory, endsAt);
    if (!isSameProcess(target) || !signal(pid, kind === 'kill' ? 'SIGKILL' : 'SIGSTOP')) {
      throw new Error(`the server's process ${pid} no longer exists`);
    }
    this.#started.add(id);
    if (kind === 'pause') await whenStopped(pid);
  }

  async #isInEffect({ kind, target }: ProcessFault): Promise<boolean> {
    if (kind === 'kill') return (await heldForMs(this.#directory)) > 0;
    return isRunning(target) && (await isStopped(target.pid)) !== false;
  }
}
