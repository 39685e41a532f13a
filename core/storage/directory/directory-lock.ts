/**
 * Ensures that only one server or agent uses a directory. Two files exclude a second process:
 *
 *   locked   an empty file, which the kernel keeps locked for the process that has the directory open (flock.ts).
 *            This works across users and containers.
 *   lock     a symbolic link that identifies that process by pid, start time and boot id. The last two detect pid
 *            reuse. It also shows an operator which process to stop.
 *
 * Outside Linux, `lock` holds only the pid and the word "alive", since any other word means a dead owner. A third
 * file holds the start time:
 *
 *   lock-0   a symbolic link with the same pid and the date at which the process started.
 *
 * A killed process or a power loss leaves the files behind. The kernel lock is then free and the link names a dead
 * process, so the next start takes over immediately. If the kernel cannot lock the file, the link is the only
 * protection, and it does not detect a process in another container.
 *
 * Invariant: a process that finds the directory locked changes nothing in it.
 *
 * A symbolic link is created atomically and uses no disk block, and neither does an empty file. A server can therefore
 * start on a completely full disk.
 */

import type { Logger } from '../../base/ports.ts';
import { errorCode, type FileSystem, isMissing, START_HIDDEN, START_UNKNOWN } from '../fs/file-system.ts';

const LOCK_NAME = 'lock';
const KERNEL_LOCK_NAME = 'locked';
const START_DATE_LINK_NAME = 'lock-0';
/** Each attempt takes the lock, finds a live owner, or removes one stale link. */
const ATTEMPTS_MAX = 8;

export class DirectoryInUseError extends Error {
  override readonly name = 'DirectoryInUseError';
  /** Null if the kernel lock is held: the kernel does not report the holder. */
  readonly processId: number | null;
  constructor(directory: string, processId: number | null, advice = '') {
    const holder =
      processId === null
        ? 'another process has it open (as another user, in another container or on another machine)'
        : `process ${processId} has it open`;
    super(
      `Cannot open ${directory}: ${holder}. Stop that process first, or choose another directory with --data.${advice}`,
    );
    this.processId = processId;
  }
}

interface Owner {
  readonly processId: number;
  readonly start: string;
}

function hasStartDate({ start }: Owner): boolean {
  return start.startsWith(`${START_UNKNOWN} `);
}

/**
 * Returns the process that the lock link names. Null if the link is missing or malformed: the directory has no owner
 * then.
 */
async function readOwner(fileSystem: FileSystem, name: string): Promise<Owner | null> {
  const owner = await readLink(fileSystem, name);
  if (owner?.start !== START_UNKNOWN) return owner;
  const datedOwner = await readLink(fileSystem, START_DATE_LINK_NAME);
  return datedOwner?.processId === owner.processId ? datedOwner : owner;
}

/** Throws EEXIST if the directory has an owner. */
async function writeOwner(fileSystem: FileSystem, owner: Owner): Promise<void> {
  const { processId, start } = owner;
  await fileSystem.symbolicLink(`${processId} ${hasStartDate(owner) ? START_UNKNOWN : start}`, LOCK_NAME);
  if (!hasStartDate(owner)) return;
  // Best effort: without the start date, a later server cannot detect pid reuse, and an operator may have to remove the
  // lock.
  await fileSystem.remove(START_DATE_LINK_NAME).catch(() => {});
  await fileSystem.symbolicLink(`${processId} ${start}`, START_DATE_LINK_NAME).catch(() => {});
}

async function readLink(fileSystem: FileSystem, name: string): Promise<Owner | null> {
  let text: string;
  try {
    text = await fileSystem.readLink(name);
  } catch (error) {
    // EINVAL: the name is not a symbolic link.
    if (isMissing(error) || errorCode(error) === 'EINVAL') return null;
    throw error;
  }
  const match = /^([1-9][0-9]{0,9}) (.*)$/.exec(text);
  return match === null ? null : { processId: Number(match[1]), start: match[2] ?? '' };
}

/** 'hidden': a process with that pid is running, but it is unknown whether it is the owner. */
async function ownerState(fileSystem: FileSystem, owner: Owner): Promise<'living' | 'hidden' | 'gone'> {
  const start = await fileSystem.processStart(owner.processId);
  if (start !== null && [start, owner.start].includes(START_UNKNOWN)) return 'hidden';
  if (start === owner.start) return 'living';
  const isHidden = start?.startsWith(`${START_HIDDEN}@`) === true;
  return isHidden && owner.start.endsWith(start.slice(START_HIDDEN.length)) ? 'hidden' : 'gone';
}

export interface DirectoryLock {
  release(): Promise<void>;
}

interface LockContext {
  readonly fileSystem: FileSystem;
  /** Used only in messages. */
  readonly directory: string;
  readonly logger: Logger;
}

/** Locks the directory for this process. Throws a DirectoryInUseError if another process holds the lock. */
export async function lockDirectory(context: LockContext): Promise<DirectoryLock> {
  const { fileSystem, directory, logger } = context;
  // The link is checked before anything is created: a server that could not get the kernel lock holds only the link.
  const owner = await readOwner(fileSystem, LOCK_NAME);
  await assertNoLiveOwner(context, owner);
  const { processId } = fileSystem;
  const self = { processId, start: (await fileSystem.processStart(processId)) ?? '' };
  const kernelLock = await fileSystem.lock(KERNEL_LOCK_NAME);
  if (kernelLock.type === 'taken') throw new DirectoryInUseError(directory, null);
  const release = async (): Promise<void> => (kernelLock.type === 'held' ? kernelLock.release() : undefined);
  try {
    await createLink(context, self);
  } catch (error) {
    await release();
    throw error;
  }
  if (kernelLock.type === 'impossible') {
    logger.log('warn', `the kernel cannot lock ${directory}: ${kernelLock.problem}`, {
      do: 'make sure that no server in another container or on another machine uses this directory',
    });
  }
  return {
    release: async () => {
      await fileSystem.remove(LOCK_NAME).catch(() => {});
      if (hasStartDate(self)) await fileSystem.remove(START_DATE_LINK_NAME).catch(() => {});
      await release();
    },
  };
}

async function assertNoLiveOwner({ fileSystem, directory }: LockContext, owner: Owner | null): Promise<void> {
  if (owner === null) return;
  const state = await ownerState(fileSystem, owner);
  if (state === 'gone') return;
  const { processId } = owner;
  const advice = ` If process ${processId} is neither a server nor an agent, remove ${directory}/${LOCK_NAME}.`;
  throw new DirectoryInUseError(directory, processId, state === 'hidden' ? advice : '');
}

/** Creates the link, replacing a stale one. */
async function createLink(context: LockContext, self: Owner): Promise<void> {
  const { fileSystem, directory, logger } = context;
  const renamedLink = `${LOCK_NAME}-${self.processId}`;
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      return await writeOwner(fileSystem, self);
    } catch (error) {
      if (errorCode(error) !== 'EEXIST') throw error;
    }
    await assertNoLiveOwner(context, await readOwner(fileSystem, LOCK_NAME));
    // Another process may have replaced the stale link since it was read, so rename the link and read it again.
    try {
      await fileSystem.rename(LOCK_NAME, renamedLink);
    } catch (error) {
      if (isMissing(error)) continue;
      throw error;
    }
    const movedOwner = await readOwner(fileSystem, renamedLink);
    if (movedOwner !== null && (await ownerState(fileSystem, movedOwner)) !== 'gone') {
      await writeOwner(fileSystem, movedOwner).catch(() => {});
      await fileSystem.remove(renamedLink);
      throw new DirectoryInUseError(directory, movedOwner.processId);
    }
    await fileSystem.remove(renamedLink);
    logger.log('info', 'took over a stale directory lock', {
      processId: movedOwner?.processId ?? 0,
    });
  }
  throw new Error(
    `Cannot open ${directory}: the owner of its lock changed ${ATTEMPTS_MAX} times. Try again.`,
  );
}
