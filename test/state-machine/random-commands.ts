// Generates random commands that a leader could have proposed: mostly valid, some duplicate, late or invalid. The
// generator inspects the machine that will apply them, so that tokens and sequence numbers are often valid.

import { hex } from '#core/base/bytes.ts';
import type { Prng } from '#core/base/prng.ts';
import type {
  Command,
  KeyOperation,
  LockMode,
  LogMaintenance,
  Operation,
  TransactionWrite,
  UnresponsiveWaiter,
  WriteOperation,
} from '#core/state-machine/commands.ts';
import type { Machine } from '#core/state-machine/machine.ts';
import { nonce } from './kit.ts';

const WRITES: readonly Operation['type'][] = [
  ...([
    'append',
    'create-log',
    'delete-log',
    'trim-log',
    'kv-put',
    'kv-delete',
    'kv-cas',
    'fenced',
    'batch',
  ] as const),
];
const isWrite = (operation: Operation): operation is WriteOperation => WRITES.includes(operation.type);

const LOCKS = ['files', 'a', 'b', 'c'];
const LOGS = ['file_0', 'file_1', 'file_2', 'extra', 'other', 'file_100'];
const KEYS = ['k', 'k/1', 'k/2', 'l', 'm', '[', 'é'];

export class RandomCommands {
  readonly #rng: Prng;
  readonly #next = new Map<number, number>();
  #timeMs = 0;
  #nonces = 0;
  #term = 1;
  #started = false;

  constructor(rng: Prng) {
    this.#rng = rng;
  }

  /** The next entry's term and command. */
  draw(machine: Machine): { term: number; command: Command } {
    if (this.#rng.chance(0.01)) this.#term++;
    return { term: this.#term, command: this.#command(machine) };
  }

  #command(machine: Machine): Command {
    const rng = this.#rng;
    if (!this.#started) {
      this.#started = true;
      return { type: 'bootstrap', files: 3 };
    }
    const sessions = machine.sessions();
    if (sessions.length < 2 || rng.chance(0.01)) {
      const number = rng.chance(0.2) ? rng.between(1, this.#nonces + 2) : ++this.#nonces;
      const profile = rng.pick(['default', 'coursework', 'lease', 'named-lease'] as const);
      const table = rng.chance(0.5) ? ({ hasTable: true } as const) : {};
      return { type: 'open-session', nonce: nonce(number), profile, ...table };
    }
    if (rng.chance(0.005)) {
      return {
        type: 'end-session',
        session: this.#session(sessions),
        unresponsive: this.#unresponsive(machine),
      };
    }
    if (rng.chance(0.05)) {
      const term = rng.chance(0.9) ? this.#term : this.#term - 1;
      const grants = Array.from({ length: rng.between(0, 3) }, () => {
        const lock = rng.pick(LOCKS);
        return { lock, token: this.#token(machine, lock) };
      });
      return { type: 'expire', term, grants, unresponsive: this.#unresponsive(machine) };
    }
    if (rng.chance(0.01)) return { type: 'skip-waiters', unresponsive: this.#unresponsive(machine) };
    if (rng.chance(0.01)) return { type: 'trim', log: rng.between(1, 9), before: rng.between(0, 20) };
    if (rng.chance(0.01)) {
      const [log, start, latestMs] = [rng.between(1, 9), rng.between(0, 3), rng.between(0, 1_000)];
      return { type: 'bound-times', log, start, latestMs, timeMs: this.#timeMs };
    }
    if (rng.chance(0.01)) return this.#timeOnly();
    if (rng.chance(0.01)) return { type: 'expire-keys', timeMs: (this.#timeMs += rng.between(0, 60_000)) };
    return this.#request(machine, this.#session(sessions));
  }

  /** A command that only advances the cluster time. */
  #timeOnly(): Command {
    this.#timeMs += this.#rng.between(0, 60_000);
    const request = { type: 'request', session: 0, sequence: 1, answeredBelow: 1, unresponsive: [] } as const;
    return { ...request, operation: { type: 'close-session' }, timeMs: this.#timeMs };
  }

  #request(machine: Machine, session: number): Command {
    const rng = this.#rng;
    const next = this.#next.get(session) ?? 1;
    if (rng.chance(machine.hasTable(session) ? 0.98 : 0.02)) return this.#inTable(machine, session, next);
    const repeated = rng.chance(0.1);
    const sequence = repeated ? Math.max(0, next - rng.between(1, 5)) : next + (rng.chance(0.02) ? 40 : 0);
    if (!repeated && sequence === next) this.#next.set(session, next + 1);
    const pending = machine.session(session)?.requests.find(({ answer }) => answer === null)?.sequence;
    const truthful = pending ?? sequence;
    const answeredBelow = rng.chance(0.9)
      ? Math.max(1, Math.min(truthful, sequence))
      : rng.between(0, next + 3);
    const operation = this.#operation(machine, session);
    return {
      type: 'request',
      session,
      sequence,
      answeredBelow,
      operation,
      unresponsive: this.#unresponsive(machine),
    };
  }

  /**
   * Usually the next number in a slot whose request has completed. Otherwise that of a late duplicate or a faulty
   * client.
   */
  #inTable(machine: Machine, session: number, next: number): Command {
    const rng = this.#rng;
    const requests = machine.session(session)?.requests ?? [];
    const isBusy = (slot: number) => requests.some((one) => one.slot === slot && one.answer === null);
    const free = [0, 1, 2, 3, 4, 5, 6, 7].filter((slot) => !isBusy(slot));
    const slot = free.length > 0 && rng.chance(0.9) ? rng.pick(free) : rng.between(0, 9);
    const sequence = rng.chance(0.9) ? next : Math.max(0, next - rng.between(1, 5));
    this.#next.set(session, Math.max(next, sequence + 1));
    const operation: Operation = rng.chance(0.02)
      ? { type: 'administer', change: { type: 'member-remove', node: 'n9' } }
      : this.#operation(machine, session);
    const unresponsive = this.#unresponsive(machine);
    const wall = sequence % 3 === 0 ? { wallMs: (sequence * 7_919) % 1_000 } : {};
    const request = {
      type: 'request',
      session,
      sequence,
      answeredBelow: 0,
      slot,
      unresponsive,
      ...wall,
    } as const;
    if (rng.chance(0.05)) return { ...request, operation: this.#batch(machine), timeMs: this.#timeMs };
    if (rng.chance(0.03))
      return { ...request, operation: { type: 'new-client-id', sender: 1 }, timeMs: this.#timeMs };
    if (!isWrite(operation) || rng.chance(0.7)) return { ...request, operation };
    this.#timeMs += rng.between(0, 60_000);
    const clientId = rng.pick([1, ...machine.image().clientIds.map((image) => image.clientId)]);
    const key = rng.chance(0.5)
      ? `${rng.between(0, 40)}`
      : { clientId, sequence: rng.between(1, 12), sender: 1 };
    const digest = hex(new Uint8Array(16).fill(rng.between(0, 3)));
    return { ...request, operation: { type: 'once', key, digest, operation }, timeMs: this.#timeMs };
  }

  #batch(machine: Machine): Operation {
    const rng = this.#rng;
    const lock = rng.pick(LOCKS);
    const writes = Array.from({ length: rng.between(1, 4) }, (): TransactionWrite => {
      const key = rng.pick(KEYS);
      const revision = machine.kv.get(key)?.revision ?? 0;
      const keyOperation = this.#keyOperation(rng.between(83, 100), key, `${rng.between(0, 4)}`);
      const times = rng.chance(0.3) && { times: [null, rng.pick([0, 500, 4_000_000])] };
      const others: Record<Exclude<TransactionWrite['type'], KeyOperation['type']>, TransactionWrite> = {
        'kv-add': { type: 'kv-add', key, by: rng.between(-3, 4) },
        'kv-check': { type: 'kv-check', key, revision: rng.chance(0.8) ? revision : 1 },
        'kv-bind': { type: 'kv-bind', key },
        'kv-expire': { type: 'kv-expire', key, ttlMs: rng.between(1, 600_000) },
        append: { type: 'append', log: rng.pick(LOGS), data: rng.bytes(rng.between(1, 20)) },
        'append-many': {
          type: 'append-many',
          log: rng.pick(LOGS),
          records: [rng.bytes(3), rng.bytes(9)],
          ...times,
        },
        'read-clock': { type: 'read-clock' },
      };
      const step = rng.pick<TransactionWrite>([keyOperation, ...Object.values(others)]);
      const setsValue = step.type === 'kv-put' || step.type === 'kv-cas' || step.type === 'kv-add';
      return setsValue && rng.chance(0.5) ? { ...step, keepsLifetime: true } : step;
    });
    return {
      type: 'batch',
      fence: rng.chance(0.5) ? null : { lock, token: this.#token(machine, lock) },
      writes,
    };
  }

  #operation(machine: Machine, session: number): Operation {
    const rng = this.#rng;
    const lock = rng.pick(LOCKS);
    const owner = rng.between(1, 4);
    const log = rng.pick(LOGS);
    const key = rng.pick(KEYS);
    const value = `${rng.between(0, 4)}`;
    const choice = rng.between(0, 100);
    if (choice < 30) {
      const mode: LockMode = rng.chance(0.5) ? 'shared' : 'exclusive';
      const slots = mode === 'shared' && rng.chance(0.5) ? { slots: rng.between(2, 5) } : {};
      const wait = rng.chance(0.85);
      return { type: 'acquire', lock, owner, mode, ...slots, ttlMs: 2_000, resendMs: 500, wait };
    }
    if (choice < 52) {
      const mine = machine.session(session)?.grants ?? [];
      const grant = mine.length > 0 && rng.chance(0.9) ? rng.pick(mine) : null;
      if (grant === null) return { type: 'release', lock, owner, token: this.#token(machine, lock) };
      return { type: 'release', lock: grant.lock, owner: grant.owner, token: grant.token };
    }
    if (choice < 57)
      return machine.hasTable(session) ? this.#takeBack(machine, session) : { type: 'cancel', lock, owner };
    if (choice < 58) return { type: 'force-release', lock };
    if (choice < 78) {
      const guard = machine.log(log)?.guard ?? null;
      const fence = rng.chance(0.9) ? guard : rng.pick([null, ...LOCKS]);
      const data = rng.bytes(rng.between(0, 20));
      return {
        type: 'append',
        log,
        data,
        fence: fence === null ? null : { lock: fence, token: this.#token(machine, fence) },
      };
    }
    const maybeFenced = (operation: KeyOperation | LogMaintenance): Operation =>
      rng.chance(0.7)
        ? operation
        : { type: 'fenced', fence: { lock, token: this.#token(machine, lock) }, operation };
    if (choice < 80) {
      const ages = rng.chance(0.5) ? ({ keepsAges: true } as const) : {};
      if (rng.chance(0.3))
        return maybeFenced({ type: 'keep-log', log, keep: { bytes: rng.between(1, 100) }, ...ages });
      const keep = rng.chance(0.3) ? { keep: { ageMs: 30_000 } } : {};
      return { type: 'create-log', log, guard: rng.pick([null, 'files', 'a', '../a']), ...keep };
    }
    if (choice < 81) return maybeFenced({ type: 'delete-log', log });
    if (choice < 83)
      return maybeFenced({
        type: 'trim-log',
        log,
        before: rng.between(0, (machine.log(log)?.count ?? 0) + 2),
      });
    if (choice === 99 && rng.chance(0.3)) return { type: 'close-session' };
    return maybeFenced(this.#keyOperation(choice, key, value));
  }

  /** Usually names a waiting acquire. Otherwise it names one that was never seen or has ended. */
  #takeBack(machine: Machine, session: number): Operation {
    const rng = this.#rng;
    const { waiters, requests } = machine.session(session) ?? { waiters: [], requests: [] };
    const next = this.#next.get(session) ?? 1;
    if (waiters.length === 0 || rng.chance(0.2)) {
      const sequence = Math.max(1, next + rng.between(-4, 3));
      return {
        type: 'cancel-acquire',
        lock: rng.pick(LOCKS),
        owner: rng.between(1, 4),
        slot: rng.between(0, 9),
        sequence,
      };
    }
    const { lock, owner, sequence } = rng.pick(waiters);
    const slot = requests.find((one) => one.sequence === sequence)?.slot ?? 0;
    return { type: 'cancel-acquire', lock, owner, slot, sequence };
  }

  #keyOperation(choice: number, key: string, value: string): KeyOperation {
    if (choice < 89 || choice === 99) return { type: 'kv-put', key, value };
    if (choice < 92) return { type: 'kv-delete', key };
    return { type: 'kv-cas', key, expect: this.#rng.pick([null, '0', '1', '2', '3']), value };
  }

  #session(sessions: readonly number[]): number {
    return this.#rng.chance(0.02) ? this.#rng.between(1, 1_000) : this.#rng.pick(sessions);
  }

  /** Usually a current token of the lock, otherwise any token. */
  #token(machine: Machine, lock: string): number {
    const grants = machine.lock(lock)?.grants ?? [];
    if (grants.length > 0 && this.#rng.chance(0.85)) return this.#rng.pick(grants).token;
    return this.#rng.between(0, machine.tokensIssued + 2);
  }

  #unresponsive(machine: Machine): UnresponsiveWaiter[] {
    const rng = this.#rng;
    if (rng.chance(0.8)) return [];
    const waiters = machine.lock(rng.pick(LOCKS))?.waiters ?? [];
    const unresponsive = waiters.filter(() => rng.chance(0.3));
    return unresponsive.map(({ lock, session, owner }) => ({ lock, session, owner }));
  }
}
