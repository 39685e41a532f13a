/**
 * Encodes the whole state machine, for snapshots on disk and for transfer to a lagging follower.
 *
 *   machine  := version u8 (1 or 2), index, nextSession, nextToken, nextLog, revision (varints),
 *               sessions, locks, logs, entries, changes (each: count varint, items),
 *               in version 2: timeMs varint, sections (each: tag u8, count varint, items), 0 u8
 *   session  := session varint, nonce 16 bytes, profile u8, answeredBelow varint, requests
 *   request  := slot varint (if answeredBelow is 0: in a table), sequence varint, answered flag, answer (if answered)
 *   lock     := name text, grants, waiters
 *   grant    := session, owner, token (varints), mode u8, depth, ttlMs (varints)
 *   waiter   := session, owner (varints), mode u8, sequence, ttlMs, resendMs, place (varints)
 *   log      as in operation-codec.ts
 *   entry    := key text, value text, revision varint
 *   change   := key text, value optional text, revision varint
 *   section 1: idempotency table := key text, digest 16 bytes, answer, timeMs varint
 *   section 2: ephemeral keys    := key text, token varint
 *   section 3: semaphore limits  := waits flag, token or place varint, slots varint (of semaphore grants and waiters)
 *   section 4: log retention     := log text, keep, newest mark, marks (each mark: before varint, timeMs varint)
 *   section 5: client ids, section 6: key expiries, as in CLIENT_ID and KEY_EXPIRY below
 *   section 7: the index of the records' times, as in RECORD_TIMES below; only from cluster version 6
 *   section 8: time bounds       := log text, latestMs, timeMs (varints); only from cluster version 7
 *   section 9: section 7 for the logs with writers' times, as in WRITERS_TIMES below; only from cluster version 7
 *
 * A state that needs nothing from version 2 is written as version 1, since equal states must have equal bytes in
 * every release.
 *
 * The snapshot file's checksum detects torn writes and corruption. Machine.fromImage validates the decoded state.
 *
 * Invariants:
 * - Replicas that applied the same entries encode the same bytes.
 * - decodeMachine is total and limits every list.
 */

import { assert } from '../base/assert.ts';
import { type ByteSource, SourceWriter, StreamReader } from '../base/byte-streams.ts';
import { type Decoded, DecodeError, hex, type Reader, unhex, type Writer } from '../base/bytes.ts';
import {
  CACHED_RESULT_BYTES,
  CLIENT_IDS_MAX,
  DIGEST_BYTES,
  GRANTS_PER_SESSION_MAX,
  IDEMPOTENCY_KEY_BYTES_MAX,
  IDEMPOTENCY_TABLE_BYTES_MAX,
  KEY_BYTES_MAX,
  KEYS_MAX,
  KV_CHANGES_KEPT,
  LEASES_MAX,
  LOG_MARKS_MAX,
  LOGS_MAX,
  NAME_BYTES_MAX,
  SEQUENCE_WINDOW,
  SESSION_SLOTS_MAX,
  SESSION_WINDOW,
  SESSIONS_MAX,
  TIME_BLOCKS_MAX,
  TIME_HOLES_MAX,
  TIME_SPANS_MAX,
  VALUE_BYTES_MAX,
  WAITERS_PER_LOCK_MAX,
} from '../base/limits.ts';
import { atOnce, each, type Steps } from '../base/steps.ts';
import type { KvChange } from '../state-machine/commands.ts';
import type {
  AgeMark,
  CachedResultImage,
  ClientIdImage,
  EphemeralKeyImage,
  KeyExpiryImage,
  KvEntryImage,
  LockImage,
  MachineImage,
  MachineView,
  RecordTimesImage,
  RetentionImage,
  SessionImage,
  TimeBoundImage,
  TimeSpan,
  WritersTimes,
} from '../state-machine/image.ts';
import { absentAs, BOOL, type Codec, list, nullable, struct, text, VARINT } from './codec.ts';
import { DIGEST, LOCK_MODE, LOG, PROFILE, RETENTION } from './operation-codec.ts';
import { decodeResult, encodeResult, RESULT } from './result-codec.ts';

const VERSIONS = { first: 1, withSections: 2 } as const;
const SECTIONS = {
  end: 0,
  cachedResults: 1,
  ephemeralKeys: 2,
  slots: 3,
  keeps: 4,
  clientIds: 5,
  keyExpiries: 6,
  recordTimes: 7,
  timeBounds: 8,
  writersTimes: 9,
} as const;
const CACHED_RESULTS_MAX = Math.ceil(IDEMPOTENCY_TABLE_BYTES_MAX / CACHED_RESULT_BYTES);
const NONCE_BYTES = 16;
/**
 * An upper bound for decoding the list of locks and the grants of one lock. It holds because each grant belongs to a
 * session.
 */
const GRANTS_MAX = SESSIONS_MAX * GRANTS_PER_SESSION_MAX;

/** A string of hexadecimal digits, as exactly `size` bytes. */
const fixedHex = (size: number): Codec<string> => ({
  write(writer, digits) {
    const bytes = unhex(digits);
    assert(bytes?.length === size, () => `not ${size} hexadecimal bytes: ${digits}`);
    writer.raw(bytes);
  },
  read: (reader) => hex(reader.raw(size)),
});

const NONCE = fixedHex(NONCE_BYTES);
const KEY = text(KEY_BYTES_MAX);
const COUNTERS = struct({
  index: VARINT,
  nextSession: VARINT,
  nextToken: VARINT,
  nextLog: VARINT,
  revision: VARINT,
});
const CHANGE = struct<KvChange>({ key: KEY, value: nullable(text(VALUE_BYTES_MAX)), revision: VARINT });
const CACHED_RESULT = struct<CachedResultImage>({
  key: text(IDEMPOTENCY_KEY_BYTES_MAX),
  digest: fixedHex(DIGEST_BYTES),
  answer: RESULT,
  timeMs: VARINT,
});
const EPHEMERAL_KEY = struct<EphemeralKeyImage>({ key: KEY, token: VARINT });
const SEMAPHORE_LIMIT = struct<SemaphoreLimit>({ waits: BOOL, number: VARINT, slots: VARINT });
const MARK = struct<AgeMark>({ before: VARINT, timeMs: VARINT });
const LOG_RETENTION = struct<RetentionImage>({
  log: text(NAME_BYTES_MAX),
  keep: RETENTION,
  newest: MARK,
  marks: list(LOG_MARKS_MAX, MARK),
});
const CLIENT_ID = struct<ClientIdImage>({
  clientId: VARINT,
  sender: VARINT,
  usedAtMs: VARINT,
  responses: list(SEQUENCE_WINDOW, struct({ sequence: VARINT, digest: DIGEST, answer: RESULT })),
});
const KEY_EXPIRY = struct<KeyExpiryImage>({ key: KEY, revision: VARINT, atMs: VARINT });
const SPAN = { from: VARINT, minMs: VARINT, maxMs: VARINT, isSorted: BOOL };
const RECORD_TIMES = struct<RecordTimesImage>({
  log: text(NAME_BYTES_MAX),
  spans: list(TIME_SPANS_MAX, struct<TimeSpan>(SPAN)),
});
const HOLES = absentAs(null, nullable(list(2 * TIME_HOLES_MAX, VARINT)));
const WRITERS_TIMES = struct<RecordTimesImage>({
  log: text(NAME_BYTES_MAX),
  spans: list(TIME_SPANS_MAX + TIME_BLOCKS_MAX, struct<TimeSpan>({ ...SPAN, holes: HOLES })),
  writers: struct<WritersTimes>({ lastMs: VARINT, earlierMs: VARINT }),
});
const TIME_BOUND = struct<TimeBoundImage>({ log: text(NAME_BYTES_MAX), latestMs: VARINT, timeMs: VARINT });

export function encodeMachine(image: MachineImage): Uint8Array {
  const source = atOnce(atOnce(captureMachine(image)));
  return source.subarray(0, source.length);
}

/**
 * Encodes a state machine in two phases. The machine must not change during the first phase, which returns the steps of
 * the second. The second phase is independent of the machine. The result shares values with the machine instead of
 * copying them.
 */
export function* captureMachine(image: MachineView): Steps<Steps<ByteSource>> {
  const out = new SourceWriter();
  COUNTERS.write(out.writer, image);
  yield* out.list(image.sessions, writeSession);
  const slots: SemaphoreLimit[] = [];
  yield* out.list(image.locks, (writer, lock) => {
    writeLock(writer, lock);
    collectSlots(lock, slots);
  });
  yield* out.list(image.logs, (writer, log) => {
    assert(log.start <= log.count, () => `log ${log.name} is trimmed beyond its end`);
    LOG.write(writer, log);
  });
  out.listLazily(image.entries, writeEntry);
  out.listLazily(image.changes, CHANGE.write);
  const hasSections =
    image.timeMs > 0 ||
    image.recordTimes.length > 0 ||
    image.timeBounds.length > 0 ||
    [image.cachedResults, image.ephemeralKeys, image.keeps, slots, image.clientIds, image.keyExpiries].some(
      (items) => items.length > 0,
    );
  if (!hasSections) return out.finish(Uint8Array.of(VERSIONS.first));
  out.writer.varint(image.timeMs).u8(SECTIONS.cachedResults);
  out.listLazily(image.cachedResults, CACHED_RESULT.write);
  /** `items` must be immutable, because they are encoded lazily. */
  const section = <T>(tag: number, items: readonly T[], write: (writer: Writer, item: T) => void): void => {
    if (items.length === 0) return;
    out.writer.u8(tag);
    out.listLazily(items, write);
  };
  section(SECTIONS.ephemeralKeys, image.ephemeralKeys, EPHEMERAL_KEY.write);
  section(SECTIONS.slots, slots, SEMAPHORE_LIMIT.write);
  section(SECTIONS.keeps, image.keeps, LOG_RETENTION.write);
  section(SECTIONS.clientIds, image.clientIds, CLIENT_ID.write);
  if (image.keyExpiries.length > 0) {
    out.writer.u8(SECTIONS.keyExpiries);
    yield* out.list(image.keyExpiries, KEY_EXPIRY.write);
  }
  const timesByRule = Object.groupBy(image.recordTimes, ({ writers }) => (writers ? 'writers' : 'leaders'));
  section(SECTIONS.recordTimes, timesByRule.leaders ?? [], RECORD_TIMES.write);
  section(SECTIONS.timeBounds, image.timeBounds, TIME_BOUND.write);
  section(SECTIONS.writersTimes, timesByRule.writers ?? [], WRITERS_TIMES.write);
  out.writer.u8(SECTIONS.end);
  return out.finish(Uint8Array.of(VERSIONS.withSections));
}

export function decodeMachine(bytes: Uint8Array): Decoded<MachineImage> {
  const input = new StreamReader(bytes.length);
  input.push(bytes);
  try {
    return { ok: true, value: atOnce(readMachine(input)) };
  } catch (error) {
    if (error instanceof DecodeError) return { ok: false, problem: error.message };
    throw error;
  }
}

/**
 * Decodes the rest of the input, or throws a DecodeError. `existingValue` looks a key up in a state that is already in
 * memory, so that equal values can share one string.
 */
export function* readMachine(
  input: StreamReader,
  existingValue: (key: string) => string | undefined = () => undefined,
): Steps<MachineImage> {
  const version = yield* input.read((reader) => reader.u8());
  if (version !== VERSIONS.first && version !== VERSIONS.withSections)
    input.fail(`unknown version ${version}`);
  const counters = yield* input.read(COUNTERS.read);
  const tables = {
    sessions: yield* input.list(SESSIONS_MAX + LEASES_MAX, readSession),
    locks: yield* input.list(GRANTS_MAX, readLock),
    logs: yield* input.list(LOGS_MAX, LOG.read),
    entries: yield* input.list(KEYS_MAX, (reader) => readEntry(reader, existingValue)),
    changes: yield* input.list(KV_CHANGES_KEPT, CHANGE.read),
  };
  const { slots, ...sections } = yield* readSections(input, version === VERSIONS.withSections);
  input.end();
  if (slots.length > 0) yield* addSlots(tables.locks, slots);
  return { ...counters, ...tables, ...sections };
}

/** The semaphore limit of a grant (identified by its token) or of a waiter (identified by its queue position). */
interface SemaphoreLimit {
  readonly waits: boolean;
  readonly number: number;
  readonly slots: number;
}

function collectSlots({ grants, waiters }: LockImage, into: SemaphoreLimit[]): void {
  for (const { token: number, slots } of grants)
    if (slots !== undefined) into.push({ waits: false, number, slots });
  for (const { place: number, slots } of waiters)
    if (slots !== undefined) into.push({ waits: true, number, slots });
}

/** Attaches the semaphore limits to the grants and waiters of `locks`, in place. */
function* addSlots(locks: LockImage[], limits: readonly SemaphoreLimit[]): Steps {
  const [slotsByToken, slotsByPosition] = [new Map<number, number>(), new Map<number, number>()];
  yield* each(limits, ({ waits, number, slots }) =>
    (waits ? slotsByPosition : slotsByToken).set(number, slots),
  );
  const add = <T>(to: T, slots: number | undefined): T => (slots === undefined ? to : { ...to, slots });
  const replace = ([index, { lock, grants, waiters }]: [number, LockImage]): void => {
    locks[index] = {
      lock,
      grants: grants.map((grant) => add(grant, slotsByToken.get(grant.token))),
      waiters: waiters.map((waiter) => add(waiter, slotsByPosition.get(waiter.place))),
    };
  };
  yield* each(locks.entries(), replace, ([, { grants, waiters }]) => grants.length + waiters.length);
}

interface Sections
  extends Pick<
    MachineImage,
    | 'timeMs'
    | 'cachedResults'
    | 'ephemeralKeys'
    | 'keeps'
    | 'clientIds'
    | 'keyExpiries'
    | 'recordTimes'
    | 'timeBounds'
  > {
  readonly slots: readonly SemaphoreLimit[];
}

function* readSections(input: StreamReader, hasSections: boolean): Steps<Sections> {
  const sections: { -readonly [Name in keyof Sections]: Sections[Name] } = {
    timeMs: hasSections ? yield* input.read((reader) => reader.varint()) : 0,
    cachedResults: [],
    ephemeralKeys: [],
    slots: [],
    keeps: [],
    clientIds: [],
    keyExpiries: [],
    recordTimes: [],
    timeBounds: [],
  };
  let previousTag: number = SECTIONS.end;
  while (hasSections) {
    const tag = yield* input.read((reader) => reader.u8());
    if (tag === SECTIONS.end) break;
    if (tag <= previousTag) input.fail(`section ${tag} comes after section ${previousTag}`);
    previousTag = tag;
    switch (tag) {
      case SECTIONS.cachedResults:
        sections.cachedResults = yield* input.list(CACHED_RESULTS_MAX, CACHED_RESULT.read);
        break;
      case SECTIONS.ephemeralKeys:
        sections.ephemeralKeys = yield* input.list(KEYS_MAX, EPHEMERAL_KEY.read);
        break;
      case SECTIONS.slots:
        sections.slots = yield* input.list(GRANTS_MAX, SEMAPHORE_LIMIT.read);
        break;
      case SECTIONS.keeps:
        sections.keeps = yield* input.list(LOGS_MAX, LOG_RETENTION.read);
        break;
      case SECTIONS.clientIds:
        sections.clientIds = yield* input.list(CLIENT_IDS_MAX, CLIENT_ID.read);
        break;
      case SECTIONS.keyExpiries:
        sections.keyExpiries = yield* input.list(KEYS_MAX, KEY_EXPIRY.read);
        break;
      case SECTIONS.recordTimes:
        sections.recordTimes = yield* input.list(LOGS_MAX, RECORD_TIMES.read);
        break;
      case SECTIONS.timeBounds:
        sections.timeBounds = yield* input.list(LOGS_MAX, TIME_BOUND.read);
        break;
      case SECTIONS.writersTimes:
        sections.recordTimes = sections.recordTimes
          .concat(yield* input.list(LOGS_MAX, WRITERS_TIMES.read))
          .sort((a, b) => (a.log < b.log ? -1 : 1));
        break;
      default:
        input.fail(`unknown section ${tag}`);
    }
  }
  return sections;
}

// Sessions, locks and entries are decoded into literals, which take less memory than the objects of `struct`.

function writeSession(writer: Writer, image: SessionImage): void {
  writer.varint(image.session);
  NONCE.write(writer, image.nonce);
  PROFILE.write(writer, image.profile);
  writer.varint(image.answeredBelow ?? 0);
  writer.list(image.requests, ({ slot, sequence, answer }) => {
    if (slot !== undefined) writer.varint(slot);
    writer.varint(sequence).optional(answer, (cached) => encodeResult(writer, cached));
  });
}

function readSession(reader: Reader): SessionImage {
  const session = reader.varint();
  const nonce = NONCE.read(reader);
  const profile = PROFILE.read(reader);
  const answeredBelow = reader.varint();
  const hasTable = answeredBelow === 0;
  const requests = reader.list(hasTable ? SESSION_SLOTS_MAX : SESSION_WINDOW, () => ({
    ...(hasTable ? { slot: reader.varint() } : {}),
    sequence: reader.varint(),
    answer: reader.optional(() => decodeResult(reader)),
  }));
  return { session, nonce, profile, answeredBelow: hasTable ? null : answeredBelow, requests };
}

function writeLock(writer: Writer, image: LockImage): void {
  writer.text(image.lock);
  writer.list(image.grants, ({ session, owner, token, mode, depth, ttlMs }) => {
    writer.varint(session).varint(owner).varint(token);
    LOCK_MODE.write(writer, mode);
    writer.varint(depth).varint(ttlMs);
  });
  writer.list(image.waiters, ({ session, owner, mode, sequence, ttlMs, resendMs, place }) => {
    writer.varint(session).varint(owner);
    LOCK_MODE.write(writer, mode);
    writer.varint(sequence).varint(ttlMs).varint(resendMs).varint(place);
  });
}

function readLock(reader: Reader): LockImage {
  return {
    lock: reader.text(NAME_BYTES_MAX),
    grants: reader.list(GRANTS_MAX, () => ({
      session: reader.varint(),
      owner: reader.varint(),
      token: reader.varint(),
      mode: LOCK_MODE.read(reader),
      depth: reader.varint(),
      ttlMs: reader.varint(),
    })),
    waiters: reader.list(WAITERS_PER_LOCK_MAX, () => ({
      session: reader.varint(),
      owner: reader.varint(),
      mode: LOCK_MODE.read(reader),
      sequence: reader.varint(),
      ttlMs: reader.varint(),
      resendMs: reader.varint(),
      place: reader.varint(),
    })),
  };
}

function writeEntry(writer: Writer, { key, value, revision }: KvEntryImage): void {
  writer.text(key).text(value).varint(revision);
}

function readEntry(reader: Reader, existingValue: (key: string) => string | undefined): KvEntryImage {
  const key = reader.text(KEY_BYTES_MAX);
  const value = reader.text(VALUE_BYTES_MAX);
  const existing = existingValue(key);
  return { key, value: existing === value ? existing : value, revision: reader.varint() };
}
