/**
 * Campaigns for a virtual address while this node qualifies, and holds the address while it leads.
 *
 * Invariants:
 * - The lock is released, and the client closed, only after the address is gone.
 * - CMD starts after the address is added. Unless the lock is lost, it ends before the address is removed.
 */

import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { LockLostError, RefusedError } from '../../core/base/errors.ts';
import { ELECTIONS_PREFIX } from '../../core/client/recipes/layout.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { hasExplicitTimeout, outageReporter, withClient } from '../client.ts';
import { runsJob } from '../container/container-flags.ts';
import type { FolderTerm, FollowingFolder } from '../folder/following-folder.ts';
import { describeCheck } from '../health/check-flags.ts';
import { type Health, monitorHealth } from '../health/health.ts';
import { writeUnitFile } from '../health/health-file.ts';
import { confirm, notice } from '../io/report.ts';
import { stoppedWaiting } from '../lock/acquire.ts';
import { Preference } from '../lock/preference.ts';
import { type Supervisor, supervise } from '../lock/supervisor.ts';
import type { Context } from '../parsing/command.ts';
import { badConfiguration, EXIT } from '../process/exit.ts';
import { stopSignal, untilAborted } from '../process/stop-signal.ts';
import { adviseOnConflict } from '../services/remedies.ts';
import { watchForConflict } from './conflict.ts';
import { acquireWhenVacant, relieved } from './last-resort.ts';
import { keepAddress } from './lifetime.ts';
import {
  checkRequirements,
  chooseInterface,
  listLinks,
  requireInterface,
  VirtualAddress,
} from './network.ts';
import { FIRST_PROBE_MS, TAKEOVER_PROBE_MS, Vacancy } from './vacancy.ts';
import type { VipOptions } from './vip-flags.ts';

const LINK_POLL_MS = 1_000;
const FULL_DISK_RETRY_MS = 2_000;

export async function runVip(context: Context, options: VipOptions): Promise<number> {
  await checkRequirements();
  requireInterface(await listLinks(), options.address, options.device);
  notice(context, describeCheck(options.check));
  const name = context.settings.text('client-name') ?? hostname();
  if (runsJob(context)) {
    const following =
      options.folder &&
      (await import('../folder/following-folder.ts')).followFolder(
        context,
        `vip-${options.address}`,
        options.folder,
      );
    return supervise(context, { name }, (client, supervisor) =>
      new Candidate({ ...options, context, client, name, supervisor, following }).campaignWithCommand(
        supervisor,
      ),
    );
  }
  context.outliveStdout();
  const stop = stopSignal(context);
  const use = async (client: Client): Promise<number> =>
    (await new Candidate({ ...options, context, client, name, supervisor: null }).campaign(stop)) ??
    EXIT.fine;
  return withClient(context, use, {
    endless: true,
    handlesSignals: true,
    name,
    startWait: { signal: stop },
  }).catch((error: unknown) => {
    if (error === stop.reason) return EXIT.fine;
    throw error;
  });
}

interface CandidateOptions extends VipOptions {
  readonly context: Context;
  readonly client: Client;
  /** This node's name, as the election's value. */
  readonly name: string;
  /** Null without CMD. */
  readonly supervisor: Supervisor | null;
  readonly following?: FollowingFolder | null;
}

class Candidate {
  readonly #options: CandidateOptions;
  readonly #lockName: string;
  readonly #health: Health;
  readonly #preference: Preference | null;
  readonly #vacancy: Vacancy;
  /** Called when CMD has been terminated, and the campaign continues. */
  #resumeWaiting = (): void => {};

  constructor(options: CandidateOptions) {
    const { context, client, address, check, preferredNode } = options;
    this.#options = options;
    this.#lockName = `vip-${address}`;
    this.#health = monitorHealth(context, check);
    this.#preference = preferredNode && new Preference(context, this.#lockName, preferredNode, this.#health);
    this.#vacancy = new Vacancy(client, address);
  }

  /** As in `elect`, a signal ends a standby, but on the holder it is only passed to CMD. */
  async campaignWithCommand(supervisor: Supervisor): Promise<number> {
    const stop = new AbortController();
    this.#resumeWaiting = () => {
      if (supervisor.isStopping) stop.abort(supervisor.interrupted.reason);
      supervisor.signals.setHandler((signal) => stop.abort(stoppedWaiting(this.#lockName, signal)));
    };
    this.#resumeWaiting();
    supervisor.signals.dispatchUnhandled();
    const exit = await this.campaign(stop.signal);
    if (exit === null) throw stop.signal.reason;
    return exit;
  }

  /** Resolves to CMD's exit code, or to null after `stop`. */
  async campaign(stop: AbortSignal): Promise<number | null> {
    const { context, client, address, isLastResort, following } = this.#options;
    await Promise.race([refuseMemberAddress(this.#options, stop), untilAborted(stop)]);
    for (;;) {
      await following?.whenReady(client, stop);
      await (isLastResort ? this.#health.whenChecked(stop) : this.#health.whenHealthy(stop));
      if (stop.aborted) return null;
      const device = chooseInterface(await listLinks(), address, this.#options.device);
      if (device === null) {
        await sleep(LINK_POLL_MS);
        continue;
      }
      const virtual = new VirtualAddress(address, device);
      try {
        const exit = await this.#serveTerm(virtual, stop);
        if (exit !== null) return exit;
      } catch (error) {
        if (stop.aborted) return null;
        const isDiskFull = error instanceof RefusedError && error.reason === 'disk-full';
        if (virtual.isConnected && !(error instanceof LockLostError) && !isDiskFull) throw error;
        context.output.message(`Cannot hold ${address}: ${(error as Error).message}`);
        if (isDiskFull) await sleep(FULL_DISK_RETRY_MS);
      }
    }
  }

  /** Waits for the lock, and holds the address until this node must resign. Resolves to an exit code if CMD has ended. */
  async #serveTerm(virtual: VirtualAddress, stop: AbortSignal): Promise<number | null> {
    const { client, address, name, following } = this.#options;
    const grant = await this.#acquire(virtual, stop);
    if (grant === null) return null;
    const { lock, probeMs } = grant;
    const term = new AbortController();
    try {
      const resign = AbortSignal.any([stop, ...this.#reasonsToResign(virtual, lock, term.signal)]);
      const end = AbortSignal.any([resign, lock.signal]);
      const takeOverFolder = following?.announce(client, lock);
      // Another daemon on this machine may have added the address meanwhile, and an ARP probe does not find that.
      const checkOwn = async () => chooseInterface(await listLinks(), address, null);
      await Promise.all([this.#vacancy.wait(virtual, lock, end, probeMs), checkOwn()]);
      lock.signal.throwIfAborted();
      if (resign.aborted) return null;
      const folder = await takeOverFolder?.(stop);
      if (resign.aborted) return null;
      // These values only inform, so the address does not depend on the writes.
      client.elections.proclaim(lock, name).catch(() => {});
      this.#vacancy.recordHolder(virtual, lock).catch(() => {});
      void virtual.added.then(() => this.#report('holding', `Holding ${address} on ${virtual.device}.`));
      void watchForConflict(virtual, AbortSignal.any([end, term.signal]), (mac) =>
        this.#reportConflict(lock, mac),
      );
      const exit = await this.#hold(virtual, lock, resign, folder ?? null).finally(() =>
        this.#report('released', `Released ${address}.`),
      );
      if (exit === null) lock.signal.throwIfAborted();
      return exit;
    } finally {
      term.abort();
      writeUnitFile(this.#options.context, 'conflict', null);
      const expired = sleep(lock.remainingMs, undefined, { ref: false });
      await Promise.race([lock.release({ durable: true }).catch(() => {}), expired]);
    }
  }

  /** Resolves to null if the node's health changes or `stop` is aborted before the grant. */
  async #acquire(
    virtual: VirtualAddress,
    stop: AbortSignal,
  ): Promise<{ lock: LockHandle; probeMs: number } | null> {
    const { context, client, address, ttlMs, isLastResort } = this.#options;
    const waiting = new AbortController();
    const health = isLastResort ? this.#health.strict : this.#health;
    const end = AbortSignal.any([stop, health.failed]);
    let probeMs = FIRST_PROBE_MS;
    const onQueued = (): void => {
      if (probeMs === TAKEOVER_PROBE_MS) return;
      probeMs = TAKEOVER_PROBE_MS;
      this.#report('standby', `Standing by for ${address}.`);
    };
    const request = (signal: AbortSignal): Promise<LockHandle> =>
      outlastOutage(nodeClock, () => client.lock(this.#lockName, { ttlMs, signal, onQueued }), {
        signal,
        onOutage: outageReporter(context),
      });
    void this.#vacancy.observeHolders(virtual, this.#lockName, waiting.signal);
    try {
      const lock = await (isLastResort && health.failed.aborted
        ? acquireWhenVacant(client, this.#lockName, health, { ttlMs, signal: stop })
        : (this.#preference?.acquire(client, request, end, () => virtual.isConnected) ?? request(end)));
      return lock && { lock, probeMs };
    } catch (error) {
      if (end.aborted) return null;
      throw error;
    } finally {
      waiting.abort();
    }
  }

  #reasonsToResign(virtual: VirtualAddress, lock: LockHandle, term: AbortSignal): AbortSignal[] {
    const { client, address, isLastResort, following } = this.#options;
    const text = `No node passes its check, so this one keeps ${address} as a last resort.`;
    const onLastResort = (): void => void virtual.added.then(() => this.#report('last-resort', text));
    return [
      isLastResort ? relieved(client, lock, this.#health, term, onLastResort) : this.#health.failed,
      // A folder's term decides by itself when the preferred node may take over.
      ...(this.#preference === null || following ? [] : [this.#preference.superseded(client, lock)]),
    ];
  }

  /** Keeps the address, and runs CMD, until `resign` or the loss of the lock. Resolves to an exit code if CMD has ended. */
  async #hold(
    virtual: VirtualAddress,
    lock: LockHandle,
    resign: AbortSignal,
    folder: FolderTerm | null,
  ): Promise<number | null> {
    const { client, supervisor, graceMs } = this.#options;
    const done = new AbortController();
    const end = AbortSignal.any([lock.signal, supervisor === null ? resign : done.signal]);
    const kept = keepAddress(virtual, lock, end, nodeClock);
    if (supervisor === null) return kept.then(() => null);
    const failed = new AbortController();
    kept.catch(() => failed.abort());
    const signal = AbortSignal.any([resign, failed.signal]);
    try {
      await Promise.race([virtual.added, untilAborted(signal, lock.signal)]);
      if (signal.aborted || lock.signal.aborted) return null;
      const variables = { BRAMBLE_VIP: virtual.address, BRAMBLE_VIP_INTERFACE: virtual.device };
      const run = { graceMs, signal, variables };
      const { isStopped, exitCode, isSuperseded } = await (folder?.run(
        supervisor,
        run,
        this.#preference ?? undefined,
      ) ?? supervisor.run(client, lock, run).then((result) => ({ ...result, isSuperseded: false })));
      if (!isStopped || !(signal.aborted || isSuperseded)) return exitCode(lock.signal.aborted);
      await supervisor.job.whenIdle();
      this.#resumeWaiting();
      return null;
    } finally {
      done.abort();
      await kept;
    }
  }

  /** The agent reads the file, and `status` on any machine reads the election's key. */
  #reportConflict(lock: LockHandle, mac: string | null): void {
    const { context, client, address, name } = this.#options;
    const advice = mac === null ? null : adviseOnConflict(address, mac);
    context.output.message(
      advice === null
        ? `No other machine has ${address} any more.`
        : `Warning: ${advice.text}. This node keeps it. To fix that, ${advice.remedy.replace(/\n +/, ' ')}`,
    );
    writeUnitFile(context, 'conflict', mac);
    const value = JSON.stringify({ value: name, token: lock.token, conflict: mac ?? undefined });
    client.kv.put(ELECTIONS_PREFIX + lock.name, value, { lock, bound: true }).catch(() => {});
  }

  /** Released playbooks wait for a message that begins with `Holding` or `Standing by`. Other programs read the file. */
  #report(state: string, text: string): void {
    void confirm(this.#options.context, { address: this.#options.address, state }, text);
    writeUnitFile(this.#options.context, 'state', state);
  }
}

/** A member that is switched off does not reply to the ARP probe, but will need its address again. */
async function refuseMemberAddress(
  { context, client, address }: CandidateOptions,
  signal: AbortSignal,
): Promise<void> {
  const wait = {
    signal,
    waitMs: hasExplicitTimeout(context) ? 0 : undefined,
    onOutage: outageReporter(context),
  };
  const { members } = await outlastOutage(nodeClock, () => client.status(), wait);
  const owner = members.find((member) => member.address.startsWith(`${address}:`));
  if (owner !== undefined)
    throw badConfiguration(
      `Cannot use ${address}: it is the address of ${owner.id}. Choose an unused address`,
    );
}
