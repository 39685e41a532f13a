// States at the stated limits. They are written as snapshots, since requests would need minutes to build them.

import {
  CACHED_RESULT_BYTES,
  FIRST_ANSWERS_BYTES_MAX,
  GRANTS_PER_SESSION_MAX,
  HOLDERS_MAX,
  KEYS_MAX,
  LOGS_MAX,
  SESSIONS_MAX,
  TTL_MAX_MS,
  VALUE_BYTES_MAX,
} from '#core/base/limits.ts';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import { nodeClock } from '#core/node/clock.ts';
import { nodeEntropy } from '#core/node/crypto.ts';
import { encodeConfiguration } from '#core/raft/configuration.ts';
import { storedConfiguration } from '#core/server/replica/initial-state.ts';
import type { MachineImage } from '#core/state-machine/image.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { done } from '#core/state-machine/results.ts';
import { openStorage } from '#core/storage/disk-storage.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import type { Storage } from '#core/storage/interface.ts';
import { encodeCommand } from '#core/wire/command-codec.ts';
import { encodeMachine } from '#core/wire/snapshot-codec.ts';

/** 203 MB of the largest values. */
export const LARGE_VALUES = 3_100;
/** Left free in each table for the test's own clients. */
const SPARE = 100;
const INDEX = 1_000_000;
const TERM = 100;

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));
export const nameOf = (at: number): string => `name-${String(at).padStart(7, '0')}`;
const idOf = (at: number, digits: number): string => at.toString(16).padStart(digits, '0');

function sessions(count: number, answers: number): Pick<MachineImage, 'sessions'> {
  const requests = times(answers, (slot) => ({ slot, sequence: slot + 1, answer: done(slot) }));
  const profile = 'default';
  return {
    sessions: times(count, (at) => ({
      session: at + 1,
      nonce: idOf(at, 32),
      profile,
      answeredBelow: 0,
      requests,
    })),
  };
}

function entries(count: number, valueBytes: number): Pick<MachineImage, 'entries'> {
  const value = 'v'.repeat(valueBytes);
  return { entries: times(count, (at) => ({ key: nameOf(at), value, revision: at + 1 })) };
}

function locks(): Pick<MachineImage, 'locks'> {
  const grantOf = (at: number) => {
    const session = 1 + Math.floor(at / GRANTS_PER_SESSION_MAX);
    return { session, owner: 1, token: at + 1, mode: 'exclusive', depth: 1, ttlMs: TTL_MAX_MS } as const;
  };
  return { locks: times(HOLDERS_MAX, (at) => ({ lock: nameOf(at), grants: [grantOf(at)], waiters: [] })) };
}

function logs(): Pick<MachineImage, 'logs'> {
  const empty = { guard: null, start: 0, count: 0, bytes: 0, chain: 0 };
  return { logs: times(LOGS_MAX - SPARE, (at) => ({ id: at + 1_000, name: nameOf(at), ...empty })) };
}

function cachedResults(): Pick<MachineImage, 'cachedResults'> {
  const count = Math.floor(FIRST_ANSWERS_BYTES_MAX / (CACHED_RESULT_BYTES + 36)) - SPARE;
  return {
    cachedResults: times(count, (at) => ({
      key: idOf(at, 36),
      digest: idOf(at, 32),
      answer: done(at),
      timeMs: 1,
    })),
  };
}

export const STATES = {
  values: () => ({ ...sessions(1, 0), ...entries(LARGE_VALUES, VALUE_BYTES_MAX) }),
  keys: () => entries(KEYS_MAX - SPARE, 2_030),
  sessions: () => sessions(SESSIONS_MAX - SPARE, 32),
  grants: () => ({ ...sessions(HOLDERS_MAX / GRANTS_PER_SESSION_MAX, 32), ...locks() }),
  logs,
  'idempotency keys': cachedResults,
  'all limits': () => ({
    ...entries(KEYS_MAX - SPARE, 2_030),
    ...sessions(SESSIONS_MAX - SPARE, 32),
    ...locks(),
    ...logs(),
    ...cachedResults(),
  }),
} as const satisfies Record<string, () => Partial<MachineImage>>;

function open(directory: string): Promise<Storage> {
  return openStorage({
    directory,
    clock: nodeClock,
    entropy: nodeEntropy,
    logger: SILENT_LOGGER,
    fileSystem: realFileSystem,
  });
}

/** Adds tiny puts of session 1 to the log of a written state, until the log is as large as the state. Returns their number. */
export async function writeLongestLog(directory: string): Promise<number> {
  const storage = await open(directory);
  let index = INDEX;
  while (storage.logBytes < storage.counters.snapshotBytes) {
    const hardState = { term: TERM, votedFor: null, commitIndex: index };
    const batch = times(10_000, () => {
      const operation = { type: 'kv-put', key: 'tiny', value: `${++index}` } as const;
      const numbers = { session: 1, sequence: index, slot: 0, answeredBelow: 0 };
      const data = encodeCommand({ type: 'request', ...numbers, operation, silent: [] });
      return { index, term: TERM, type: 'command', data } as const;
    });
    await new Promise((resolve) => {
      storage.onDurable(resolve);
      storage.write({ hardState, entries: batch });
    });
  }
  await storage.close();
  return index - INDEX;
}

/** Replaces the state in the directories of a stopped cluster that has never saved a snapshot. */
export async function writeState(
  directories: readonly string[],
  tables: Partial<MachineImage>,
): Promise<void> {
  const counters = {
    index: INDEX,
    nextSession: INDEX,
    nextToken: INDEX,
    nextLog: INDEX,
    revision: INDEX,
    timeMs: 1,
  };
  const image = { ...new Machine().image(), ...counters, ...tables };
  const machine = encodeMachine(image);
  for (const directory of directories) {
    const storage = await open(directory);
    const configuration = storedConfiguration(storage.recovered);
    if (configuration === null) throw new Error(`${directory} belongs to no cluster`);
    storage.write({ hardState: { term: TERM, votedFor: null, commitIndex: 0 } });
    storage.applyFiles(image.logs.map(({ id, name }) => ({ type: 'create', id, name })));
    const position = { index: INDEX, term: TERM, configuration: encodeConfiguration(configuration) };
    await storage.saveSnapshot({ ...position, machine, logs: image.logs });
    await storage.close();
  }
}
