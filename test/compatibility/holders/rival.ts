// Another client in the holders' network namespace. It performs each line "ID ACTION LOCK" of stdin, and prints
// "ID RESULT". One process serves all cases, because starting a command for each action would double their cost.

import process from 'node:process';
import { createInterface } from 'node:readline';
import { connect } from '#core/index.ts';

const client = await connect();
const find = async (name: string) => (await client.locks.list()).find(({ lock }) => lock === name);

const ACTIONS = {
  hold: (name: string) => client.lock(name, { ttlMs: 60_000 }),
  revoke: (name: string) => client.locks.forceRelease(name),
  isHeld: async (name: string) => (await find(name))?.grants.length,
  isWanted: async (name: string) => (await find(name))?.waiters.length,
};
export type RivalAction = keyof typeof ACTIONS;

createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', async (line) => {
    const [id, action, name] = line.split(' ') as [string, RivalAction, string];
    console.log(`${id} ${Boolean(await ACTIONS[action](name))}`);
  });
