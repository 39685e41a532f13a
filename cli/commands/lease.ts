/** `bramble lease acquire | renew | release`. */

import type { Lease } from '../../core/index.ts';
import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG, holderName } from '../../host/connection/holder-name.ts';
import { nodeClientSettings } from '../../host/installation/client-settings.ts';
import { print } from '../../host/io/report.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import { TTL_FLAG } from '../../service-manager/supervisor/hold-flags.ts';
import { readSlots, SLOTS_FLAG } from './lock.ts';

async function printLease(
  context: Context,
  { lease, lock, token, ttlMs, remainingMs }: Lease,
): Promise<number> {
  await print(
    context,
    { lease, lock, token, ttlMs, remainingMs },
    token === null ? lease : `${lease} ${token}`,
  );
  if (token !== null) return EXIT.fine;
  context.output.message(
    `Lock "${lock}" is held by another client. To keep your position in the queue, retry with --lease.`,
  );
  return EXIT.no;
}

export const LEASE_ACQUIRE: Command = {
  ...CLIENT_COMMAND,
  words: ['lease', 'acquire'],
  summary: 'Acquire a lock as a lease, which outlives this command',
  details: [
    'Prints the lease, which is a secret, and the fencing token. The lock is held for --ttl. To hold it longer, run bramble lease renew on any machine before the lease expires.',
    'If the lock is not acquired within --wait, the command prints only the lease and exits with 1. Retry with --lease to keep your position in the queue.',
  ],
  positionals: [{ name: 'LOCK' }],
  flags: [
    { ...TTL_FLAG, default: '1m', help: 'how long the lease lasts without renewal' },
    { name: 'shared', type: 'switch', help: 'acquire in shared mode (a read lock)' },
    SLOTS_FLAG,
    { name: 'wait', type: 'duration', placeholder: 'TIME', help: 'how long to wait', default: '10s' },
    { name: 'lease', type: 'text', placeholder: 'LEASE', help: 'resume waiting with this lease' },
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  examples: ['read -r lease token < <(bramble lease acquire files --ttl 5m)'],
  async run(context) {
    const { settings, positionals } = context;
    const lease = settings.text('lease');
    const slots = readSlots(context);
    return withClient(context, async (client) => {
      const result = await client.leases.acquire(positionals[0] as string, {
        ttlMs: settings.number('ttl') as number,
        waitMs: settings.number('wait') as number,
        ...(slots === null ? { shared: settings.switch('shared') } : { slots }),
        ...(lease === null ? {} : { lease }),
        holder: holderName(context),
      });
      return printLease(context, result);
    });
  },
};

export const LEASE_RENEW: Command = {
  ...CLIENT_COMMAND,
  words: ['lease', 'renew'],
  summary: 'Renew a lease for its full TTL',
  positionals: [{ name: 'LEASE' }],
  flags: [
    { ...CLIENT_NAME_FLAG, help: 'the holder name shown to other clients (default: unchanged)' },
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  examples: ['bramble lease renew "$lease"'],
  async run(context) {
    const { settings } = context;
    // A node's saved name must not replace the one that the holder has chosen.
    const isSaved =
      settings.source('client-name') === 'file' && settings.text('client-name') === nodeClientSettings.name();
    const holder = isSaved ? undefined : (settings.text('client-name') ?? undefined);
    return withClient(context, async (client) =>
      printLease(context, await client.leases.renew(context.positionals[0] as string, { holder })),
    );
  },
};

export const LEASE_RELEASE: Command = {
  ...CLIENT_COMMAND,
  words: ['lease', 'release'],
  summary: 'Release a lease and its lock',
  positionals: [{ name: 'LEASE' }],
  examples: ['bramble lease release "$lease"'],
  async run(context) {
    return withClient(context, async (client) => {
      await client.leases.release(context.positionals[0] as string);
    });
  },
};
