/**
 * `bramble agent guard`: a separate process that reverts faults even if the agent dies. It injects faults with tc, nft
 * and signals. It reverts each fault at its deadline, and all faults when the agent's pipe closes. At startup it
 * reverts any faults that a previous guard left behind.
 *
 * Every request, deadline and periodic check only changes the list of wanted faults, and then runs one step,
 * `#reconcile`, in which each backend reads the kernel and repairs or reports the difference.
 *
 * Invariants: a fault and its devices are written to the state file before the fault is applied, and removed only
 * after it is reverted. Requests are handled one at a time.
 */

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Logger, Timer } from 'bramble';
import { nodeClock } from '../../core/node/clock.ts';
import { createLogger } from '../../core/node/logger.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder, makeUsable } from '../../host/parsing/paths.ts';
import { bootId } from '../../host/process/boot-id.ts';
import { EXIT } from '../../host/process/exit.ts';
import type { FaultBackend } from '../api.ts';
import type { Backend, Effect } from './backend.ts';
import type {
  GuardedFault,
  GuardRequest,
  GuardResponse,
  NetworkFault,
  PeerAddresses,
} from './guard-protocol.ts';
import { NftInjector } from './nft.ts';
import { conflict } from './plan/combine.ts';
import { writeJsonFile } from './process.ts';
import { withAddresses, withRoutes } from './retarget.ts';
import { SignalInjector } from './signals.ts';
import { TcInjector } from './tc.ts';

const STATE_FILE = 'guard.json';
/** Retry interval for a fault that could not be reverted. Until then the fault is reported as overdue. */
const RETRY_MS = 1_000;
/** Minimum interval between route lookups for active faults. */
const ROUTE_CHECK_INTERVAL_MS = 1_000;
/**
 * An exiting guard stops retrying after this many attempts, because its agent is waiting. The next guard takes over
 * from the state file.
 */
const EXIT_ATTEMPTS_MAX = 10;
/** The longest time between two reconciliations during a fault. The agent's polls normally cause one every second. */
const CHECK_INTERVAL_MS = 2_000;

type Observation = Omit<Effect, 'newPackets'> & { readonly packets: number | null };
/** Why a backend could not be reconciled. */
type Failures = ReadonlyMap<FaultBackend, string>;

const isNetwork = (fault: GuardedFault): fault is NetworkFault => fault.target.type === 'network';

export async function runGuard(context: Context): Promise<number> {
  const directory = fromFolder(context.folder, context.settings.text('data') as string);
  await makeUsable(directory);
  const guard = new Guard(directory);
  await guard.undoLeftovers();
  if (context.settings.switch('clear')) return EXIT.fine;
  context.outliveStdout();
  await new Promise<void>((resolve) => {
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => resolve());
    const lines = createInterface({ input: process.stdin });
    lines.on('line', (line) => {
      void guard.handle(JSON.parse(line) as GuardRequest).then((response) => context.output.json(response));
    });
    lines.on('close', () => resolve());
  });
  await guard.undoAll();
  return EXIT.fine;
}

/** Reverts any faults that a previous guard left behind. Called when an agent starts or stops. */
export async function clearLeftovers(directory: string): Promise<void> {
  await new Guard(directory).undoLeftovers();
}

class Guard {
  readonly #directory: string;
  readonly #logger: Logger = createLogger({ node: 'guard' });
  readonly #backends: ReadonlyMap<FaultBackend, Backend<GuardedFault>>;
  /** A fault is wanted until its deadline. Afterwards it stays here until it is reverted. */
  #faults: readonly GuardedFault[] = [];
  /** The faults in the state file, as JSON; null if the file is another guard's. */
  #saved: string | null = '[]';
  readonly #observed = new Map<string, Observation>();
  #timer: Timer | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #routesCheckedAt = 0;

  constructor(directory: string) {
    this.#directory = directory;
    this.#backends = new Map<FaultBackend, Backend<GuardedFault>>([
      ['process', new SignalInjector(directory)],
      ['nft', new NftInjector(this.#logger)],
      ['tc', new TcInjector(this.#logger)],
    ]);
  }

  /** Serializes operations, so that each sees the effects of the previous one. */
  #serialize<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = result.catch(() => {});
    return result;
  }

  handle(request: GuardRequest): Promise<GuardResponse> {
    return this.#serialize(async () => {
      let refused: string | undefined;
      if (request.type === 'add') refused = await this.#add(request.fault);
      if (request.type === 'end') refused = await this.#end(({ id }) => id === request.id);
      if (request.type === 'list') await this.#check(request.addresses);
      const faults = this.#faults.map((fault) => ({
        ...fault,
        packets: null,
        ...this.#observed.get(fault.id),
      }));
      return { number: request.number, faults, ...(refused === undefined ? {} : { refused }) };
    });
  }

  /** Returns why the fault cannot take full effect, in which case it is rolled back. */
  async #add(fault: GuardedFault): Promise<string | undefined> {
    // The agent has checked this too, but not against concurrent requests.
    const conflictMessage = isNetwork(fault) ? conflict(fault, this.#faults) : null;
    if (conflictMessage !== null) return conflictMessage;
    const unwritable = await this.#save([...this.#faults, fault]);
    if (unwritable !== undefined) return unwritable;
    const refused = (await this.#reconcile()).get(fault.hand) ?? this.#observed.get(fault.id)?.idle;
    if (refused === undefined) return undefined;
    await this.#end(({ id }) => id === fault.id);
    // Only tc can fail halfway. A missing nft or a forbidden signal has changed nothing, and would fail forever.
    if (fault.hand !== 'tc') await this.#forget([fault]);
    return refused;
  }

  /** Moves the faults' deadlines to now. Returns why one of them could not be reverted yet. */
  async #end(matches: (fault: GuardedFault) => boolean): Promise<string | undefined> {
    const now = nodeClock.now();
    this.#faults = this.#faults.map((fault) =>
      matches(fault) ? { ...fault, endsAt: Math.min(fault.endsAt, now) } : fault,
    );
    const failures = await this.#reconcile();
    const unreverted = this.#faults.find(matches);
    return unreverted && failures.get(unreverted.hand);
  }

  /** Aims the network faults at the current addresses and routes, and reconciles. */
  async #check(addresses?: PeerAddresses): Promise<void> {
    const areRoutesDue = nodeClock.now() >= this.#routesCheckedAt + ROUTE_CHECK_INTERVAL_MS;
    if (areRoutesDue) this.#routesCheckedAt = nodeClock.now();
    await this.#save(
      this.#faults.map((fault) => {
        if (!isNetwork(fault)) return fault;
        const addressed = addresses === undefined ? fault : withAddresses(fault, addresses);
        return areRoutesDue && fault.hand === 'tc' ? withRoutes(addressed) : addressed;
      }),
    );
    await this.#reconcile();
  }

  /** Makes the kernel match the wanted faults, and records their effects. Without faults it runs no program. */
  async #reconcile(): Promise<Failures> {
    const failures = new Map<FaultBackend, string>();
    const over: GuardedFault[] = [];
    const now = nodeClock.now();
    for (const [hand, backend] of this.#backends) {
      const faults = this.#faults.filter((fault) => fault.hand === hand);
      const wanted = faults.filter(({ endsAt }) => endsAt > now);
      const ended = faults.filter((fault) => !wanted.includes(fault));
      try {
        const effects = await backend.reconcile(wanted, ended);
        for (const [id, effect] of effects) this.#observe(id, effect);
        const vanished = wanted.filter(({ id }) => !effects.has(id));
        // Revert these too: a process that is blocked on its disk stops only later.
        if (vanished.length > 0)
          await backend.reconcile(
            wanted.filter(({ id }) => effects.has(id)),
            vanished,
          );
        over.push(...ended, ...vanished);
      } catch (error) {
        const { message } = error as Error;
        failures.set(hand, message);
        for (const { id } of wanted)
          this.#observe(id, { newPackets: null, idle: `unconfirmed (${message})` });
        this.#logger.log('error', `Cannot reconcile ${faults.map(({ id }) => id).join(', ')}: ${message}`);
      }
    }
    await this.#forget(over);
    this.#scheduleCheck(now);
    return failures;
  }

  #observe(id: string, { newPackets, ...effect }: Effect): void {
    const before = this.#observed.get(id)?.packets ?? null;
    this.#observed.set(id, { ...effect, packets: newPackets === null ? before : (before ?? 0) + newPackets });
  }

  async #forget(faults: readonly GuardedFault[]): Promise<void> {
    for (const { id } of faults) this.#observed.delete(id);
    this.#faults = this.#faults.filter((fault) => !faults.some(({ id }) => id === fault.id));
    // If the file cannot be written, it lists too many faults, which does no harm.
    await this.#save(this.#faults);
  }

  #scheduleCheck(reconciledAt: number): void {
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#faults.length === 0) return;
    const delays = this.#faults.map(({ endsAt }) =>
      endsAt <= reconciledAt ? RETRY_MS : endsAt - nodeClock.now(),
    );
    const delayMs = Math.max(0, Math.min(CHECK_INTERVAL_MS, ...delays));
    this.#timer = nodeClock.after(delayMs, () => void this.#serialize(() => this.#check()));
  }

  /** Adopts these faults once they are in the state file. Returns why it cannot be written, such as a full disk. */
  async #save(faults: readonly GuardedFault[]): Promise<string | undefined> {
    const path = join(this.#directory, STATE_FILE);
    const json = JSON.stringify(faults);
    try {
      if (json !== this.#saved)
        await (faults.length === 0
          ? rm(path, { force: true })
          : writeJsonFile(path, { boot: await bootId(), faults }));
    } catch (error) {
      return `cannot write ${path}: ${(error as Error).message}`;
    }
    this.#saved = json;
    this.#faults = faults;
    return undefined;
  }

  async undoLeftovers(): Promise<void> {
    await this.#serialize(async () => {
      const text = await readFile(join(this.#directory, STATE_FILE), 'utf8').catch(() => null);
      if (text === null) return;
      const state = parseState(text);
      // After a reboot no fault is left, and the old process ids belong to other processes.
      if (state?.boot === (await bootId())) this.#faults = state.faults;
      this.#saved = null;
      await this.#end(() => true);
      this.#timer?.cancel();
      if (this.#faults.length > 0)
        throw new Error(`${this.#faults.map(({ id }) => id).join(', ')} could not be reverted`);
    });
  }

  async undoAll(): Promise<void> {
    for (let attempt = 1; attempt <= EXIT_ATTEMPTS_MAX; attempt++) {
      await this.#serialize(() => this.#end(() => true));
      if (this.#faults.length === 0) return;
      this.#timer?.cancel();
      await sleep(RETRY_MS);
      // The next agent may have reverted these faults already, in which case the state file is now its own.
      const persistedState = parseState(
        await readFile(join(this.#directory, STATE_FILE), 'utf8').catch(() => ''),
      );
      if (!this.#faults.some(({ id }) => persistedState?.faults.some((fault) => fault.id === id))) return;
    }
  }
}

interface State {
  readonly boot: string;
  readonly faults: readonly GuardedFault[];
}

/** Returns null for an empty or torn file, which a power failure can leave. The faults did not survive it either. */
function parseState(text: string): State | null {
  try {
    const { boot, faults } = JSON.parse(text) as State;
    return { boot, faults: [...faults] };
  } catch {
    return null;
  }
}
