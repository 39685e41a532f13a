/**
 * A virtual address as a resource of the life cycle.
 *
 * Invariants:
 * - The address is gone when `stop` resolves, and so before the lock is released.
 * - If the lock is lost, the address is removed at once, even while the service is still stopping.
 */

import { ELECTIONS_PREFIX } from '../../core/client/recipes/layout.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { hasExplicitTimeout, outageReporter } from '../../host/connection/client.ts';
import { confirm } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { writeUnitFile } from '../health/health-file.ts';
import type { State, Stop } from '../life-cycle/machine.ts';
import { unlessAborted } from '../life-cycle/pause.ts';
import type { Lease, Resource, Term } from '../life-cycle/resource.ts';
import type { Impediment } from '../life-cycle/start-decision.ts';
import { lockOfAddress } from '../records/names.ts';
import { adviseOnConflict } from '../status/remedies.ts';
import { watchForConflict } from './conflict.ts';
import { keepAddress } from './lifetime.ts';
import { chooseInterface, listLinks, requireInterface, VirtualAddress } from './network.ts';
import { FIRST_PROBE_MS, TAKEOVER_PROBE_MS, Vacancy } from './vacancy.ts';
import type { VipOptions } from './vip-flags.ts';

export class AddressResource implements Resource {
  readonly whileStopped = 'too';
  readonly #context: Context;
  readonly #client: Client;
  readonly #options: VipOptions;
  /** This node's name, as the election's value. */
  readonly #node: string;
  readonly #vacancy: Vacancy;
  /** Null until this campaign has found a connected interface. */
  #device: string | null = null;
  /** Ends the observation of the holders. */
  #observing = new AbortController();
  #hasEnded = false;
  #isChecked = false;
  #probeMs = FIRST_PROBE_MS;
  /** Null unless the address has been started in this term. */
  #held: { readonly done: AbortController; readonly kept: Promise<void> } | null = null;
  /** Resolves when the node is in the state `holding`. */
  #holding = Promise.withResolvers<void>();

  constructor(context: Context, client: Client, options: VipOptions, node: string) {
    this.#context = context;
    this.#client = client;
    this.#options = options;
    this.#node = node;
    this.#vacancy = new Vacancy(client, options.address);
  }

  get isConnected(): boolean {
    return this.#device !== null && this.#onDevice().isConnected;
  }

  /** For CMD. */
  get variables(): Record<string, string> {
    return { BRAMBLE_VIP: this.#options.address, BRAMBLE_VIP_INTERFACE: this.#device ?? '' };
  }

  async standBy(signal: AbortSignal): Promise<void> {
    this.#device = null;
    this.#probeMs = FIRST_PROBE_MS;
    this.#holding = Promise.withResolvers();
    if (!this.#isChecked) await this.#refuseMemberAddress(signal);
    this.#isChecked = true;
  }

  async check(): Promise<Impediment | null> {
    const { address, device } = this.#options;
    if (this.isConnected) return null;
    const chosen = chooseInterface(await listLinks(), address, device);
    if (chosen === null)
      return { kind: 'disconnected', detail: `no interface is connected to the subnet of ${address}` };
    this.#device = chosen;
    this.#observing.abort();
    this.#observing = new AbortController();
    if (!this.#hasEnded)
      void this.#vacancy.observeHolders(this.#onDevice(), lockOfAddress(address), this.#observing.signal);
    return null;
  }

  onChange(state: State): void {
    this.#hasEnded = state.name === 'ended';
    if ('stop' in state || 'hasRun' in state) this.#observing.abort();
    if (state.name === 'holding') this.#holding.resolve();
    if (state.name === 'unhealthy') this.#probeMs = FIRST_PROBE_MS;
    if (state.name !== 'standby') return;
    this.#probeMs = TAKEOVER_PROBE_MS;
    this.#report('standby', `Standing by for ${this.#options.address}.`);
  }

  /** No file is touched while another machine has the address, since it may also run the service. */
  async prepare(term: Term, signal: AbortSignal): Promise<void> {
    // Another daemon on this machine may have added the address meanwhile, and an ARP probe does not find that.
    const checkOwn = async () => chooseInterface(await listLinks(), this.#options.address, null);
    const vacant = this.#vacancy.wait(this.#onDevice(), term.lock, signal, this.#probeMs);
    await Promise.all([vacant, checkOwn()]).catch((error: unknown) => this.#fail(term, error));
  }

  async start(term: Term, signal: AbortSignal): Promise<void> {
    const { lock } = term;
    // These values only inform, so the address does not depend on the writes.
    this.#client.elections.proclaim(lock, this.#node).catch(() => {});
    this.#vacancy.recordHolder(this.#onDevice(), lock).catch(() => {});
    await this.#add(term, lock, signal);
  }

  /** The rescue's own checks have found the address vacant. */
  async rescue(term: Term<Lease>, signal: AbortSignal): Promise<void> {
    this.#device = requireInterface(await listLinks(), this.#options.address, this.#options.device);
    await this.#add(term, null, signal);
  }

  /** `lock` is null in a rescue. */
  async #add(term: Term<Lease>, lock: LockHandle | null, signal: AbortSignal): Promise<void> {
    const virtual = this.#onDevice();
    const done = new AbortController();
    const end = AbortSignal.any([term.lock.signal, done.signal]);
    void virtual.added.then(() =>
      this.#report('holding', `Holding ${virtual.address} on ${virtual.device}.`),
    );
    void watchForConflict(virtual, end, (mac) => this.#reportConflict(lock, mac));
    const kept = keepAddress(virtual, term.lock, end, nodeClock).catch((error: unknown) =>
      this.#fail(term, error),
    );
    this.#held = { done, kept };
    await unlessAborted(virtual.added, signal);
  }

  async stop(): Promise<void> {
    this.#held?.done.abort();
    await this.#held?.kept;
    writeUnitFile(this.#context, 'conflict', null);
  }

  finishRescue(term: Term<Lease>, stop: Stop): Promise<void> {
    return this.finish(term, stop);
  }

  async finish(_term: Term<Lease>, { isFinal, error }: Stop): Promise<void> {
    const { address } = this.#options;
    if (this.#held !== null) this.#report('released', `Released ${address}.`);
    this.#held = null;
    if (!isFinal && error instanceof Error)
      this.#context.output.message(`Cannot hold ${address}: ${error.message}`);
  }

  reportLastResort(): void {
    void this.#holding.promise.then(() => {
      this.#report(
        'last-resort',
        `No node passes its check, so this one keeps ${this.#options.address} as a last resort.`,
      );
      writeUnitFile(this.#context, 'state', 'last-resort');
    });
  }

  #onDevice(): VirtualAddress {
    return new VirtualAddress(this.#options.address, this.#device as string);
  }

  #fail(term: Term<Lease>, error: unknown): void {
    term.end({ reason: this.isConnected ? 'error' : 'disconnected', error });
  }

  /** The agent reads the file, and `status` on any machine reads the election's key. */
  #reportConflict(lock: LockHandle | null, mac: string | null): void {
    const { address } = this.#options;
    const advice = mac === null ? null : adviseOnConflict(address, mac);
    this.#context.output.message(
      advice === null
        ? `No other machine has ${address} any more.`
        : `Warning: ${advice.text}. This node keeps it. To fix that, ${advice.remedy.replace(/\n +/, ' ')}`,
    );
    writeUnitFile(this.#context, 'conflict', mac);
    if (lock === null) return;
    const value = JSON.stringify({ value: this.#node, token: lock.token, conflict: mac ?? undefined });
    this.#client.kv.put(ELECTIONS_PREFIX + lock.name, value, { lock, bound: true }).catch(() => {});
  }

  #report(state: string, text: string): void {
    void confirm(this.#context, { address: this.#options.address, state }, text);
  }

  /** A member that is switched off does not reply to the ARP probe, but will need its address again. */
  async #refuseMemberAddress(signal: AbortSignal): Promise<void> {
    const context = this.#context;
    const { address } = this.#options;
    const wait = {
      signal,
      waitMs: hasExplicitTimeout(context) ? 0 : undefined,
      onOutage: outageReporter(context),
    };
    const { members } = await outlastOutage(nodeClock, () => this.#client.status(), wait);
    const owner = members.find((member) => member.address.startsWith(`${address}:`));
    if (owner !== undefined)
      throw badConfiguration(
        `Cannot use ${address}: it is the address of ${owner.id}. Choose an unused address`,
      );
  }
}
