// States at the stated limits. They are written as snapshots, since requests would need minutes to build them.

import {
  CACHED_RESULT_BYTES,
  GRANTS_PER_SESSION_MAX,
  HOLDERS_MAX,
  IDEMPOTENCY_TABLE_BYTES_MAX,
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
import type { LogEntry } from '#core/raft/types.ts';
import { storedConfiguration } from '#core/server/replica/initial-state.ts';
import { REPLAY_COST_MAX } from '#core/server/replica/snapshots/snapshot-schedule.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { done } from '#core/state-machine/effects.ts';
import type { MachineImage } from '#core/state-machine/image.ts';
import { Machine } from '#core/state-machine/machine.ts';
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

export function sessions(count: number, answers: number): Pick<MachineImage, 'sessions'> {
  const requests = times(answers, (slot) => ({ slot, sequence: slot + 1, answer: done(slot) }));
  const profile = 'default';
  return {
    sessions: times(count, (at) => ({
      session: at + 1,
      nonce: idOf(at, 32),
      profile,
      answeredBelow: null,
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
  const count = Math.floor(IDEMPOTENCY_TABLE_BYTES_MAX / (CACHED_RESULT_BYTES + 36)) - SPARE;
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

const puts = (count: number, key: (at: number) => string) =>
  times(count, (at) => ({ type: 'kv-put', key: key(at), value: 'v' }) as const);
const append = { type: 'append', log: 'tiny', data: Uint8Array.of(1) } as const;

/** The operation with each number, for kinds of load whose entries cost a replay different amounts of time. */
export const LOADS = {
  'tiny puts': (at) => ({ type: 'kv-put', key: 'tiny', value: `${at}` }),
  'puts of 400 bytes': (at) => ({ type: 'kv-put', key: 'tiny', value: `${at}`.padEnd(400) }),
  'puts of 60 kB': (at) => ({ type: 'kv-put', key: 'tiny', value: `${at}`.padEnd(60_000) }),
  'transactions of puts': () => ({ type: 'batch', fence: null, writes: puts(128, (at) => `k${at % 50}`) }),
  'transactions of appends': (at) =>
    at === 0
      ? { type: 'create-log', log: 'tiny', guard: null }
      : { type: 'batch', fence: null, writes: times(128, () => append) },
  locks: (at) =>
    at % 2 === 0
      ? {
          type: 'acquire',
          lock: 'tiny',
          owner: 1,
          mode: 'exclusive',
          wait: false,
          ttlMs: 2_000,
          resendMs: 100,
        }
      : { type: 'release', lock: 'tiny', owner: 1, token: INDEX + (at - 1) / 2 },
} as const satisfies Record<string, (at: number) => Operation>;

/**
 * Adds requests of session 1 to the log of a written state, until they cost `costMax` to replay or the log has
 * `bytesMax`. Returns their number.
 */
export async function writeLog(
  directory: string,
  operationAt: (at: number) => Operation,
  { costMax = REPLAY_COST_MAX, bytesMax = LARGE_VALUES * VALUE_BYTES_MAX } = {},
): Promise<number> {
  const storage = await open(directory);
  const machine = Machine.fromImage(imageOf(sessions(1, 0)));
  let index = INDEX;
  while (machine.replayCost < costMax && storage.logBytes < bytesMax) {
    const entries: LogEntry[] = [];
    for (let bytes = 0; bytes < 200_000;) {
      const operation = operationAt(index++ - INDEX);
      const numbers = { session: 1, sequence: index, slot: 0, answeredBelow: 0 };
      const command = { type: 'request', ...numbers, operation, unresponsive: [] } as const;
      machine.apply({ index, term: TERM, command });
      const data = encodeCommand(command);
      entries.push({ index, term: TERM, type: 'command', data });
      bytes += data.length;
    }
    await new Promise((resolve) => {
      storage.onDurable(resolve);
      storage.write({ hardState: { term: TERM, votedFor: null, commitIndex: index }, entries });
    });
  }
  await storage.close();
  return index - INDEX;
}

function imageOf(tables: Partial<MachineImage>): MachineImage {
  const counters = { index: INDEX, nextSession: INDEX, nextToken: INDEX, nextLog: INDEX, revision: INDEX };
  return { ...new Machine().image(), ...counters, timeMs: 1, ...tables };
}

/** Replaces the state in the directories of a stopped cluster that has never saved a snapshot. */
export async function writeState(
  directories: readonly string[],
  tables: Partial<MachineImage>,
): Promise<void> {
  const image = imageOf(tables);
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
