/** Has every member check its disk now, and waits for the checks and for the repairs that follow them. */

import { sleep } from '../../base/ports.ts';
import type { Address } from '../../transport/interface.ts';
import type { ServerStatus } from '../../wire/client-messages.ts';
import type { Channel } from '../request/channel.ts';
import { needsNextVersion, readFailure } from '../request/outcome.ts';
import { type ServerView, statusOfAll } from './status.ts';

const POLL_MS = 250;
const ERROR_CONTEXT = { action: 'Cannot check the disk' };

const metric = ({ metrics }: ServerStatus, wanted: string): number =>
  metrics.find(({ name }) => name === wanted)?.value ?? 0;

/** The damaged records and files that a repair may still bring back. */
const repairableCount = (status: ServerStatus): number =>
  metric(status, 'damaged_records') - metric(status, 'lost_records') + metric(status, 'damaged_files');

export async function checkDisks(channel: Channel, timeoutMs: number): Promise<ServerView[]> {
  const { members, servers } = await statusOfAll(channel, timeoutMs, { everyMember: true });
  const addresses = members.map(
    ({ id, address }) => servers.find(({ status }) => status?.node === id)?.address ?? address,
  );
  return Promise.all(addresses.map((address) => checkDisk(channel, address, timeoutMs)));
}

/** A check may take hours, so `timeoutMs` limits only each response, and the time in which no repair succeeds. */
async function checkDisk(channel: Channel, address: Address, timeoutMs: number): Promise<ServerView> {
  const { clock } = channel;
  let progress = { count: 0, at: clock.now() };
  for (let type: 'check-disk' | 'status' = 'check-disk'; ; type = 'status') {
    const outcome = await channel.start({ body: { type }, pinned: address, timeoutMs }).outcome;
    if (outcome.type !== 'response') {
      const error = readFailure(ERROR_CONTEXT, outcome, timeoutMs);
      const problem = needsNextVersion(error)
        ? `${ERROR_CONTEXT.action}: upgrade this server first`
        : error.message;
      return { address, status: null, problem };
    }
    const { status } = outcome.body as { readonly status: ServerStatus };
    const [isChecking, count] = [metric(status, 'disk_checking') === 1, repairableCount(status)];
    if (isChecking || count !== progress.count) progress = { count, at: clock.now() };
    if (!isChecking && (count === 0 || clock.now() - progress.at >= timeoutMs))
      return { address, status, problem: null };
    await sleep(clock, POLL_MS);
  }
}
