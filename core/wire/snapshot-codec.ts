/**
 * The bytes of the whole state machine. Snapshots hold them, and a server that is far behind receives them.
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
 *   section 1: first answers := key text, digest 16 bytes, answer, timeMs varint
 *   section 2: bound keys    := key text, token varint
 *   section 3: slots         := waits flag, token or place varint, slots varint (of grants and waiters that have slots)
 *   section 4: kept logs     := log text, keep, newest mark, marks (each mark: before varint, timeMs varint)
 *   section 5: client ids, section 6: key expiries, as in version-5-codec.ts
 *
 * A state that has nothing of version 2 is written as version 1, so that servers of earlier programs can read it.
 *
 * Torn or flipped bytes are found by the checksum of the file that holds the state. Machine.fromImage checks whether a
 * machine can have the decoded state.
 *
 * Invariants:
 * - Replicas that applied the same entries encode the same bytes.
 * - decodeMachine is total and limits every list.
 */

import { assert } from '../base/assert.ts';
import { type Decoded, decode, discard, hex, type Reader, unhex, Writer } from '../base/bytes.ts';
import {
  CLIENT_IDS_MAX,
  DIGEST_BYTES,
  FIRST_ANSWER_BYTES,
  FIRST_ANSWERS_BYTES_MAX,
  GRANTS_PER_SESSION_MAX,
  IDEMPOTENCY_KEY_BYTES_MAX,
  KEY_BYTES_MAX,
  KEYS_MAX,
  KV_CHANGES_KEPT,
  LEASES_MAX,
  LOG_MARKS_MAX,
  LOGS_MAX,
  NAME_BYTES_MAX,
  SESSION_SLOTS_MAX,
  SESSION_WINDOW,
  SESSIONS_MAX,
  VALUE_BYTES_MAX,
  WAITERS_PER_LOCK_MAX,
} from '../base/limits.ts';
import type { KvChange } from '../state-machine/commands.ts';
import type {
  FirstAnswerImage,
  KeepImage,
  KvEntryImage,
  LockImage,
  MachineImage,
  SessionImage,
} from '../state-machine/image.ts';
import type { Mark } from '../state-machine/keeps.ts';
import { decodeProfile, encodeProfile } from './command-codec.ts';
import {
  decodeAnswer,
  decodeKeep,
  decodeLockMode,
  decodeLog,
  encodeAnswer,
  encodeKeep,
  encodeLockMode,
  encodeLog,
} from './operation-codec.ts';
import { readClientId, readKeyExpiry, writeClientId, writeKeyExpiry } from './version-5-codec.ts';

const VERSIONS = { first: 1, withSections: 2 } as const;
const SECTIONS = {
  end: 0,
  firstAnswers: 1,
  boundKeys: 2,
  slots: 3,
  keeps: 4,
  clientIds: 5,
  keyExpiries: 6,
} as const;
const FIRST_ANSWERS_MAX = Math.ceil(FIRST_ANSWERS_BYTES_MAX / FIRST_ANSWER_BYTES);
const NONCE_BYTES = 16;
/** Each grant belongs to a session, so this limits the locks and the grants of one lock. */
const GRANTS_MAX = SESSIONS_MAX * GRANTS_PER_SESSION_MAX;

/** One step writes this many items, or little more than this many bytes: a few milliseconds on a Raspberry Pi. */
const STEP_ITEMS = 512;
const STEP_BYTES = 65_536;
/** A large state is written in pieces of this size. At the end they are joined, one piece a step. */
const PIECE_BYTES = 1_048_576;

export function encodeMachine(image: MachineImage): Uint8Array {
  const steps = encodeMachineInSteps(image);
  for (let step = steps.next(); ; step = steps.next()) if (step.done === true) return step.value;
}

/** As encodeMachine, but pauses between steps so that the caller's loop can go on. The largest state takes seconds. */
export function* encodeMachineInSteps(image: MachineImage): Generator<void, Uint8Array> {
  const pieces: Uint8Array[] = [];
  let writer = new Writer(65_536);
  function* list<T>(items: readonly T[], write: (item: T) => void): Generator<void, void> {
    writer.varint(items.length);
    let from = writer.size;
    for (const [at, item] of items.entries()) {
      write(item);
      if (at % STEP_ITEMS !== STEP_ITEMS - 1 && writer.size - from < STEP_BYTES) continue;
      // A single writer would copy all its bytes in one go each time it grows, so begin a new one.
      if (writer.size >= PIECE_BYTES) {
        pieces.push(writer.finish());
        writer = new Writer(PIECE_BYTES + 2 * STEP_BYTES);
      }
      from = writer.size;
      yield;
    }
  }
  writer.u8(VERSIONS.first);
  writer.varint(image.index).varint(image.nextSession).varint(image.nextToken);
  writer.varint(image.nextLog).varint(image.revision);
  yield* list(image.sessions, (session) => writeSession(writer, session));
  const slots: Slots[] = [];
  yield* list(image.locks, (lock) => {
    writeLock(writer, lock);
    collectSlots(lock, slots);
  });
  yield* list(image.logs, (log) => {
    assert(log.start <= log.count, () => `log ${log.name} is trimmed beyond its end`);
    encodeLog(writer, log);
  });
  yield* list(image.entries, ({ key, value, revision }) => writer.text(key).text(value).varint(revision));
  yield* list(image.changes, ({ key, value, revision }) => {
    writer.text(key).optional(value, (text) => writer.text(text));
    writer.varint(revision);
  });
  const hasSections =
    image.timeMs > 0 ||
    [image.firstAnswers, image.boundKeys, image.keeps, slots, image.clientIds, image.keyExpiries].some(
      (items) => items.length > 0,
    );
  if (hasSections) {
    writer.varint(image.timeMs).u8(SECTIONS.firstAnswers);
    yield* list(image.firstAnswers, (answer) => writeFirstAnswer(writer, answer));
    if (image.boundKeys.length > 0) {
      writer.u8(SECTIONS.boundKeys);
      yield* list(image.boundKeys, ({ key, token }) => writer.text(key).varint(token));
    }
    if (slots.length > 0) {
      writer.u8(SECTIONS.slots);
      yield* list(slots, (one) => writer.bool(one.waits).varint(one.number).varint(one.slots));
    }
    if (image.keeps.length > 0) {
      writer.u8(SECTIONS.keeps);
      yield* list(image.keeps, (keep) => writeKeep(writer, keep));
    }
    if (image.clientIds.length > 0) {
      writer.u8(SECTIONS.clientIds);
      yield* list(image.clientIds, (clientId) => writeClientId(writer, clientId));
    }
    if (image.keyExpiries.length > 0) {
      writer.u8(SECTIONS.keyExpiries);
      yield* list(image.keyExpiries, (expiry) => writeKeyExpiry(writer, expiry));
    }
    writer.u8(SECTIONS.end);
  }
  const last = writer.finish();
  if (hasSections) (pieces[0] ?? last)[0] = VERSIONS.withSections;
  if (pieces.length === 0) return last;
  pieces.push(last);
  return yield* join(pieces);
}

/** Copies one piece in each step. */
function* join(pieces: readonly Uint8Array[]): Generator<void, Uint8Array> {
  const whole = new Uint8Array(pieces.reduce((sizeBytes, piece) => sizeBytes + piece.length, 0));
  let at = 0;
  for (const piece of pieces) {
    whole.set(piece, at);
    at += piece.length;
    // Free each piece at once: a small machine has no memory for the state twice.
    discard(piece);
    yield;
  }
  return whole;
}

export function decodeMachine(bytes: Uint8Array): Decoded<MachineImage> {
  return decode(bytes, (reader) => {
    const version = reader.u8();
    if (version !== VERSIONS.first && version !== VERSIONS.withSections)
      return reader.fail(`unknown version ${version}`);
    const first = {
      index: reader.varint(),
      nextSession: reader.varint(),
      nextToken: reader.varint(),
      nextLog: reader.varint(),
      revision: reader.varint(),
      sessions: reader.list(SESSIONS_MAX + LEASES_MAX, () => readSession(reader)),
      locks: reader.list(GRANTS_MAX, () => readLock(reader)),
      logs: reader.list(LOGS_MAX, () => decodeLog(reader)),
      entries: reader.list(KEYS_MAX, () => readEntry(reader)),
      changes: reader.list(KV_CHANGES_KEPT, () => readChange(reader)),
    };
    const { slots, ...sections } = readSections(reader, version === VERSIONS.withSections);
    return { ...first, ...sections, locks: slots.length === 0 ? first.locks : withSlots(first.locks, slots) };
  });
}

/** The slots of a grant, by its token, or of a waiter, by its place. */
interface Slots {
  readonly waits: boolean;
  readonly number: number;
  readonly slots: number;
}

function collectSlots({ grants, waiters }: LockImage, into: Slots[]): void {
  for (const { token: number, slots } of grants)
    if (slots !== undefined) into.push({ waits: false, number, slots });
  for (const { place: number, slots } of waiters)
    if (slots !== undefined) into.push({ waits: true, number, slots });
}

function withSlots(locks: readonly LockImage[], all: readonly Slots[]): LockImage[] {
  const [held, awaited] = [false, true].map(
    (waits) => new Map(all.flatMap((one) => (one.waits === waits ? [[one.number, one.slots] as const] : []))),
  ) as [Map<number, number>, Map<number, number>];
  const add = <T>(to: T, slots: number | undefined): T => (slots === undefined ? to : { ...to, slots });
  return locks.map(({ lock, grants, waiters }) => ({
    lock,
    grants: grants.map((grant) => add(grant, held.get(grant.token))),
    waiters: waiters.map((waiter) => add(waiter, awaited.get(waiter.place))),
  }));
}

interface Sections
  extends Pick<
    MachineImage,
    'timeMs' | 'firstAnswers' | 'boundKeys' | 'keeps' | 'clientIds' | 'keyExpiries'
  > {
  readonly slots: readonly Slots[];
}

function readSections(reader: Reader, areThere: boolean): Sections {
  let sections: Sections = {
    timeMs: areThere ? reader.varint() : 0,
    firstAnswers: [],
    boundKeys: [],
    slots: [],
    keeps: [],
    clientIds: [],
    keyExpiries: [],
  };
  let before: number = SECTIONS.end;
  while (areThere) {
    const tag = reader.u8();
    if (tag === SECTIONS.end) break;
    if (tag <= before) reader.fail(`section ${tag} comes after section ${before}`);
    before = tag;
    switch (tag) {
      case SECTIONS.firstAnswers:
        sections = {
          ...sections,
          firstAnswers: reader.list(FIRST_ANSWERS_MAX, () => readFirstAnswer(reader)),
        };
        break;
      case SECTIONS.boundKeys: {
        const read = () => ({ key: reader.text(KEY_BYTES_MAX), token: reader.varint() });
        sections = { ...sections, boundKeys: reader.list(KEYS_MAX, read) };
        break;
      }
      case SECTIONS.slots: {
        const read = () => ({ waits: reader.bool(), number: reader.varint(), slots: reader.varint() });
        sections = { ...sections, slots: reader.list(GRANTS_MAX, read) };
        break;
      }
      case SECTIONS.keeps:
        sections = { ...sections, keeps: reader.list(LOGS_MAX, () => readKeep(reader)) };
        break;
      case SECTIONS.clientIds:
        sections = { ...sections, clientIds: reader.list(CLIENT_IDS_MAX, () => readClientId(reader)) };
        break;
      case SECTIONS.keyExpiries:
        sections = { ...sections, keyExpiries: reader.list(KEYS_MAX, () => readKeyExpiry(reader)) };
        break;
      default:
        reader.fail(`unknown section ${tag}`);
    }
  }
  return sections;
}

function writeKeep(writer: Writer, { log, keep, newest, marks }: KeepImage): void {
  const write = ({ before, timeMs }: Mark) => writer.varint(before).varint(timeMs);
  encodeKeep(writer.text(log), keep);
  write(newest);
  writer.list(marks, write);
}

function readKeep(reader: Reader): KeepImage {
  const read = (): Mark => ({ before: reader.varint(), timeMs: reader.varint() });
  return {
    log: reader.text(NAME_BYTES_MAX),
    keep: decodeKeep(reader),
    newest: read(),
    marks: reader.list(LOG_MARKS_MAX, read),
  };
}

function writeFirstAnswer(writer: Writer, { key, digest, answer, timeMs }: FirstAnswerImage): void {
  const bytes = unhex(digest);
  assert(bytes?.length === DIGEST_BYTES, () => `idempotency key ${key} has no digest: ${digest}`);
  writer.text(key).raw(bytes);
  encodeAnswer(writer, answer);
  writer.varint(timeMs);
}

function readFirstAnswer(reader: Reader): FirstAnswerImage {
  return {
    key: reader.text(IDEMPOTENCY_KEY_BYTES_MAX),
    digest: hex(reader.raw(DIGEST_BYTES)),
    answer: decodeAnswer(reader),
    timeMs: reader.varint(),
  };
}

function writeSession(writer: Writer, image: SessionImage): void {
  writer.varint(image.session);
  const nonce = unhex(image.nonce);
  assert(nonce?.length === NONCE_BYTES, () => `session ${image.session} has no nonce: ${image.nonce}`);
  writer.raw(nonce);
  encodeProfile(writer, image.profile);
  writer.varint(image.answeredBelow);
  writer.list(image.requests, ({ slot, sequence, answer }) => {
    if (slot !== undefined) writer.varint(slot);
    writer.varint(sequence).optional(answer, (kept) => encodeAnswer(writer, kept));
  });
}

function readSession(reader: Reader): SessionImage {
  const session = reader.varint();
  const nonce = hex(reader.raw(NONCE_BYTES));
  const profile = decodeProfile(reader);
  const answeredBelow = reader.varint();
  const hasTable = answeredBelow === 0;
  const requests = reader.list(hasTable ? SESSION_SLOTS_MAX : SESSION_WINDOW, () => ({
    ...(hasTable ? { slot: reader.varint() } : {}),
    sequence: reader.varint(),
    answer: reader.optional(() => decodeAnswer(reader)),
  }));
  return { session, nonce, profile, answeredBelow, requests };
}

function writeLock(writer: Writer, image: LockImage): void {
  writer.text(image.lock);
  writer.list(image.grants, ({ session, owner, token, mode, depth, ttlMs }) => {
    writer.varint(session).varint(owner).varint(token);
    encodeLockMode(writer, mode);
    writer.varint(depth).varint(ttlMs);
  });
  writer.list(image.waiters, ({ session, owner, mode, sequence, ttlMs, resendMs, place }) => {
    writer.varint(session).varint(owner);
    encodeLockMode(writer, mode);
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
      mode: decodeLockMode(reader),
      depth: reader.varint(),
      ttlMs: reader.varint(),
    })),
    waiters: reader.list(WAITERS_PER_LOCK_MAX, () => ({
      session: reader.varint(),
      owner: reader.varint(),
      mode: decodeLockMode(reader),
      sequence: reader.varint(),
      ttlMs: reader.varint(),
      resendMs: reader.varint(),
      place: reader.varint(),
    })),
  };
}

function readEntry(reader: Reader): KvEntryImage {
  return {
    key: reader.text(KEY_BYTES_MAX),
    value: reader.text(VALUE_BYTES_MAX),
    revision: reader.varint(),
  };
}

function readChange(reader: Reader): KvChange {
  return {
    key: reader.text(KEY_BYTES_MAX),
    value: reader.optional(() => reader.text(VALUE_BYTES_MAX)),
    revision: reader.varint(),
  };
}
