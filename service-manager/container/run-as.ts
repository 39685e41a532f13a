/** The users and groups of this machine as which a container is told to run. No IO. */

import type { RunAs } from '../job/job.ts';

/** Many images start as root, and change to the number in a variable such as PUID, PIHOLE_UID or USER_ID. */
const USER_VARIABLE = /^(?:\w+_)?(?:P?UID|USER_?ID)=(\d+)$/;
const GROUP_VARIABLE = /^(?:\w+_)?(?:P?GID|GROUP_?ID)=(\d+)$/;

/** `user` has the form of --user. A name does not count: the image resolves it, equally on every node. */
export function parseRunAs(user: string, groups: readonly string[], variables: readonly string[]): RunAs {
  const [uid = '', gid = ''] = user.split(':');
  const numbers = (given: readonly string[], variable: RegExp): number[] =>
    [...given, ...variables.flatMap((each) => variable.exec(each)?.[1] ?? [])]
      .filter((each) => /^\d+$/.test(each))
      .map(Number);
  return { uids: numbers([uid], USER_VARIABLE), gids: numbers([gid, ...groups], GROUP_VARIABLE) };
}
