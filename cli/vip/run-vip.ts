/**
 * Campaigns for a virtual address while this node is healthy, and holds the address while it leads.
 *
 * Invariant: the lock is released, and the client closed, only after the address is gone.
 */

import { hostname } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { LockLostError } from '../../core/base/errors.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { hasExplicitTimeout, outageReporter, withClient } from '../client.ts';
import type { Check } from '../health/check-flags.ts';
import { monitorHealth } from '../health/health.ts';
import { confirm } from '../io/report.ts';
import type { Context } from '../parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import { stopSignal, untilAborted } from '../process/stop-signal.ts';
import { keepAddress } from './lifetime.ts';
import { checkRequirements, chooseInterface, listLinks, VirtualAddress } from './network.ts';

/** How long a successor waits for a reply to its ARP probe. This time is part of every outage. */
const TAKEOVER_PROBE_MS = 200;
/** The first holder waits longer, because a sleeping Wi-Fi device replies late. */
const FIRST_PROBE_MS = 1_000;
const LINK_POLL_MS = 1_000;

export interface VipOptions {
  readonly address: string;
  readonly device: string | null;
  readonly ttlMs: number;
  readonly check: Check | null;
}

interface Candidate extends VipOptions {
  readonly context: Context;
  readonly client: Client;
}

export async function runVip(context: Context, options: VipOptions): Promise<number> {
  const { address, device } = options;
  await checkRequirements();
  const links = await listLinks();
  if (chooseInterface(links, address, device) === null) {
    const subnets = links.flatMap(({ ifname, addr_info }) =>
      addr_info.map(({ local, prefixlen }) => `${local}/${prefixlen} on ${ifname}`),
    );
    const subject = device === null ? 'no interface is' : `${device} is not`;
    const message = `Cannot use ${address}: ${subject} connected to its subnet. This machine has ${subnets.join(', ')}`;
    throw new CommandError(message, EXIT.no);
  }
  context.outliveStdout();
  const stop = stopSignal(context);
  const name = context.settings.text('client-name') ?? hostname();
  const use = (client: Client) => campaign({ ...options, context, client }, stop);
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

async function campaign(candidate: Candidate, stop: AbortSignal): Promise<number> {
  const { context, address } = candidate;
  const health = monitorHealth(context, candidate.check);
  await Promise.race([refuseMemberAddress(candidate, stop), untilAborted(stop)]);
  for (await health.whenHealthy(stop); !stop.aborted; await health.whenHealthy(stop)) {
    const end = AbortSignal.any([stop, health.failed]);
    const device = chooseInterface(await listLinks(), address, candidate.device);
    if (device === null) {
      await sleep(LINK_POLL_MS);
      continue;
    }
    const onAdded = () => report(candidate, 'holding', `Holding ${address} on ${device}.`);
    const virtual = new VirtualAddress(address, device, onAdded);
    try {
      await serveTerm(candidate, virtual, end);
    } catch (error) {
      if (end.aborted) continue;
      if (virtual.isConnected && !(error instanceof LockLostError)) throw error;
      context.output.message(`Cannot hold ${address}: ${(error as Error).message}`);
    }
  }
  return EXIT.fine;
}

/** A member that is switched off does not reply to the ARP probe, but will need its address again. */
async function refuseMemberAddress(
  { context, client, address }: Candidate,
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

/** Waits for the lock, and holds the address until `end` is aborted or the lock is lost. */
async function serveTerm(candidate: Candidate, virtual: VirtualAddress, end: AbortSignal): Promise<void> {
  const { context, client, address, ttlMs } = candidate;
  let isSuccessor = false;
  const onQueued = (): void => {
    if (!isSuccessor) report(candidate, 'standby', `Standing by for ${address}.`);
    isSuccessor = true;
  };
  const acquire = () => client.lock(`vip-${address}`, { ttlMs, signal: end, onQueued });
  const lock = await outlastOutage(nodeClock, acquire, { signal: end, onOutage: outageReporter(context) });
  try {
    const termEnd = AbortSignal.any([end, lock.signal]);
    await awaitVacancy(virtual, lock, termEnd, isSuccessor ? TAKEOVER_PROBE_MS : FIRST_PROBE_MS);
    termEnd.throwIfAborted();
    // The value only informs, so the address does not depend on this write.
    client.elections.proclaim(lock, hostname()).catch(() => {});
    await keepAddress(virtual, lock, termEnd, nodeClock).finally(() =>
      report(candidate, 'released', `Released ${address}.`),
    );
    lock.signal.throwIfAborted();
  } finally {
    const expired = sleep(lock.remainingMs, undefined, { ref: false });
    await Promise.race([lock.release({ durable: true }).catch(() => {}), expired]);
  }
}

/**
 * Returns once no machine replies for the address. After a forced release or a restore, the previous holder may reply
 * for up to a TTL. A machine that replies for longer is foreign.
 */
async function awaitVacancy(
  virtual: VirtualAddress,
  lock: LockHandle,
  end: AbortSignal,
  waitMs: number,
): Promise<void> {
  for (const deadline = nodeClock.now() + lock.ttlMs; !end.aborted; await sleep(TAKEOVER_PROBE_MS)) {
    const owner = await virtual.probe(waitMs);
    if (owner === null) return;
    if (nodeClock.now() < deadline) continue;
    throw new CommandError(
      `Cannot use ${virtual.address}: the machine with the MAC address ${owner} already has it. Choose an unused address outside the DHCP range`,
      EXIT.no,
    );
  }
}

function report({ context, address }: Candidate, state: string, text: string): void {
  void confirm(context, { address, state }, text);
}
