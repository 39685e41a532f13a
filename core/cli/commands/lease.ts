/** `bramble lease acquire | renew | release`. */

import type { Lease } from '../../index.ts';
import { CONNECTION_EXITS, withClient } from '../client.ts';
import { CLIENT_NAME, holderName } from '../lock/holder-name.ts';
import type { Command, Context } from '../parsing/command.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { EXIT } from '../process/exit.ts';
import { readSlots, SLOTS, TTL } from './lock.ts';

async function print(context: Context, { lease, lock, token, ttlMs, remainingMs }: Lease): Promise<number> {
  const { output, settings } = context;
  if (settings.switch('json')) await output.json({ lease, lock, token, ttlMs, remainingMs });
  else await output.line(token === null ? lease : `${lease} ${token}`);
  if (token !== null) return EXIT.fine;
  output.message(
    `Lock "${lock}" is held by another client. To keep the place in its queue, ask again with --lease.`,
  );
  return EXIT.no;
}

export const LEASE_ACQUIRE: Command = {
  words: ['lease', 'acquire'],
  family: 'client',
  summary: 'Take a lock and keep it without a running command',
  details: [
    'Prints the lease, which is a secret, and the fencing token. The lock is held for --ttl. To hold it longer, renew the lease in time, on any machine: bramble lease renew.',
    'If the lock is not free within --wait, only the lease is printed, and the exit code is 1. Repeat the command with --lease to go on waiting in the same place.',
  ],
  positionals: [{ name: 'LOCK' }],
  flags: [
    { ...TTL, default: '1m', help: 'how long it lasts without a renewal' },
    { name: 'shared', type: 'switch', help: 'share the lock with other shared holders' },
    SLOTS,
    { name: 'wait', type: 'duration', placeholder: 'TIME', help: 'how long to wait', default: '10s' },
    { name: 'lease', type: 'text', placeholder: 'LEASE', help: 'go on with this lease' },
    CLIENT_NAME,
    ...CLIENT_FLAGS,
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  examples: ['read -r lease token < <(bramble lease acquire files --ttl 5m)'],
  async run(context) {
    const { settings, positionals } = context;
    const lease = settings.text('lease');
    const slots = readSlots(context);
    return withClient(context, async (client) => {
      const held = await client.leases.acquire(positionals[0] as string, {
        ttlMs: settings.number('ttl') as number,
        waitMs: settings.number('wait') as number,
        ...(slots === null ? { shared: settings.switch('shared') } : { slots }),
        ...(lease === null ? {} : { lease }),
        holder: holderName(context),
      });
      return print(context, held);
    });
  },
};

export const LEASE_RENEW: Command = {
  words: ['lease', 'renew'],
  family: 'client',
  summary: 'Renew a lease for its full time',
  positionals: [{ name: 'LEASE' }],
  flags: [{ ...CLIENT_NAME, help: 'the name that others see (default: as before)' }, ...CLIENT_FLAGS],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  examples: ['bramble lease renew "$lease"'],
  async run(context) {
    const holder = context.settings.text('client-name') ?? undefined;
    return withClient(context, async (client) =>
      print(context, await client.leases.renew(context.positionals[0] as string, { holder })),
    );
  },
};

export const LEASE_RELEASE: Command = {
  words: ['lease', 'release'],
  family: 'client',
  summary: 'Release the lock of a lease',
  positionals: [{ name: 'LEASE' }],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble lease release "$lease"'],
  async run(context) {
    return withClient(context, async (client) => {
      await client.leases.release(context.positionals[0] as string);
      return EXIT.fine;
    });
  },
};
