/** Finds the account of a folder's owner. */

import { statSync } from 'node:fs';
import { shellWord } from '../../host/parsing/paths.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { tryTool } from '../../host/process/system-tool.ts';

async function lookUp(database: 'passwd' | 'group', id: number): Promise<string[] | null> {
  const { stdout, problem } = await tryTool('getent', [database, String(id)]);
  return problem === null ? stdout.split(':') : null;
}

/** The user and the group with which a unit runs a command in this folder. */
export async function findUnitUser(path: string): Promise<{ uid: number; gid: number }> {
  const { uid, gid } = statSync(path);
  const account = await lookUp('passwd', uid);
  if (account === null)
    throw badConfiguration(
      `Cannot use the folder ${path}: its owner, the user ID ${uid}, has no account, and systemd cannot run a unit without one. Run sudo chown -R USER: ${shellWord(path)}, or sudo useradd --system --uid ${uid} USER`,
    );
  // Packages often leave their folder in root's group, which would let the service read that group's files.
  const hasOwnGroup = gid !== 0 && (await lookUp('group', gid)) !== null;
  return { uid, gid: hasOwnGroup ? gid : Number(account[3]) };
}

/** USER:GROUP, with names where they exist, because the numbers differ between nodes. Null if the folder is missing. */
export async function describeOwner(path: string): Promise<string | null> {
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats === undefined) return null;
  const [user, group] = await Promise.all([lookUp('passwd', stats.uid), lookUp('group', stats.gid)]);
  return `${user?.[0] ?? stats.uid}:${group?.[0] ?? stats.gid}`;
}
