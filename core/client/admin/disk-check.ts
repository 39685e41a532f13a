/** Has every member check its disk now, and waits for the checks and for the repairs that follow them. */

import { sleep } from '../../base/ports.ts';
import type { Address } from '../../transport/interface.ts';
import type { ServerStatus } from '../../wire/client-messages.ts';
import type { Channel } from '../request/channel.ts';
import { needsNextVersion, readFailure } from '../request/outcome.ts';
import { statusOfAll } from './status.ts';

const POLL_MS = 250;
const ERROR_CONTEXT = { action: 'Cannot check the disk' };

/** The result of checking one member's disk. The counts are of records and files, and are null if the check has failed. */
export interface DiskCheck {
  /** The member's name. */
  readonly node: string;
  /** How many were repaired during the check. */
  readonly repaired: number | null;
  /** How many are still damaged. */
  readonly damaged: number | null;
  /** How many of the damaged ones no member has intact. */
  readonly lost: number | null;
  /** Why the check has failed; null if it has not. */
  readonly problem: string | null;
}

export async function checkDisks(channel: Channel, timeoutMs: number): Promise<DiskCheck[]> {
  const { members, servers } = await statusOfAll(channel, timeoutMs, { everyMember: true });
  return Promise.all(
    members.map(async ({ id, address }) => {
      const pinned = servers.find(({ status }) => status?.node === id)?.address ?? address;
      return { node: id, ...(await checkDisk(channel, pinned, timeoutMs)) };
    }),
  );
}

/** A check may take hours, so `timeoutMs` limits only each response, and the time in which no repair succeeds. */
async function checkDisk(
  channel: Channel,
  pinned: Address,
  timeoutMs: number,
): Promise<Omit<DiskCheck, 'node'>> {
  const { clock } = channel;
  let progress = { count: 0, at: clock.now() };
  let earlierRepairs: number | undefined;
  for (let type: 'check-disk' | 'status' = 'check-disk'; ; type = 'status') {
    const outcome = await channel.start({ body: { type }, pinned, timeoutMs }).outcome;
    if (outcome.type !== 'response') {
      const error = readFailure(ERROR_CONTEXT, outcome, timeoutMs);
      const problem = needsNextVersion(error)
        ? `${ERROR_CONTEXT.action}: upgrade this server first`
        : error.message;
      return { repaired: null, damaged: null, lost: null, problem };
    }
    const { metrics } = (outcome.body as { readonly status: ServerStatus }).status;
    const metric = (wanted: string): number => metrics.find(({ name }) => name === wanted)?.value ?? 0;
    earlierRepairs ??= metric('disk_repairs');
    const [damaged, lost] = [metric('damaged_records') + metric('damaged_files'), metric('lost_records')];
    const [isChecking, count] = [metric('disk_checking') === 1, damaged - lost];
    if (isChecking || count !== progress.count) progress = { count, at: clock.now() };
    if (!isChecking && (count === 0 || clock.now() - progress.at >= timeoutMs))
      return { repaired: Math.max(0, metric('disk_repairs') - earlierRepairs), damaged, lost, problem: null };
    await sleep(clock, POLL_MS);
  }
}
