/**
 * Lets the last holder of a folder go first if it could not make its final save, because it has the newest files.
 *
 * A holder writes two keys before its service starts, and afterwards only deletes them, which also works on full disks:
 *
 *   holder  running  meaning                                             the next node
 *   no      any      it has saved, or is not expected back               starts
 *   yes     no       it has stopped without a final save                 waits
 *   yes     yes      it fell silent                                      waits, unless it has witnessed that
 *
 * Invariant: the keys only delay a start, once and for a limited time. folder/decision.ts decides whose files win.
 */

import { escapeControls } from '../../core/base/printable.ts';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { LockHandle } from '../../core/index.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { headKey, parseHead, reportKey } from '../records/folders.ts';
import { recordKey } from '../records/life-cycles.ts';
import { tolerate } from './errors.ts';
import type { TermId } from './folder-store.ts';
import { invariant } from './invariant.ts';
import { reportAbsentFiles } from './newer-files.ts';
import { briefly, poll, scoped, unlessAborted } from './pause.ts';
import type { Site } from './resource.ts';
import type { Impediment, LastHolder } from './start-decision.ts';
import { Witness } from './witness.ts';

const POLL_MS = 1_000;
/** A poll that takes longer has met another outage, during which the holder could not return. */
const POLL_COUNTED_MS_MAX = 3 * POLL_MS;

interface Mark extends TermId {
  readonly node: string;
  /** Its folder. */
  readonly path: string;
}

/** Another node that has held the folder last, and has made no final save. */
export interface Absentee {
  readonly mark: Mark;
  /** Whether it fell silent while this node could reach the cluster. */
  readonly wasSeenToEnd: boolean;
  /** Whether it has had its time to return. */
  readonly hasHadWait: boolean;
}

type Known = { holder?: boolean; running?: boolean };

/** A node whose later terms found the disks full could not renew its mark. */
const isOwn = (mark: Mark, own: TermId | null): boolean =>
  own?.clusterId === mark.clusterId && own.token >= mark.token;

export class Precedence {
  /** Whether the others would wait for this node. */
  isAwaited = false;
  readonly #site: Site;
  readonly #waitMs: number;
  #witness: Witness | null = null;
  #wait: { readonly mark: Mark; leftMs: number } | null = null;
  /** Keeps this node's writes in order. */
  #writes: Promise<unknown> = Promise.resolve();
  /** Which of the keys this term is known to have written or deleted. */
  #known: Known = {};

  constructor(site: Site, waitMs: number) {
    this.#site = site;
    this.#waitMs = waitMs;
  }

  /** `own` is the last term in this node's folder. */
  async standBy(own: TermId | null, signal: AbortSignal): Promise<void> {
    this.#witness = new Witness(this.#site);
    this.isAwaited = false;
    void this.#countDown(signal);
    const [mark] = await Promise.all([own && this.#readMark(signal), this.#witness.observe(signal)]);
    this.isAwaited = mark !== null && isOwn(mark, own);
  }

  get impediment(): Impediment | null {
    if (this.#wait === null || this.#wait.leftMs <= 0) return null;
    const { node } = this.#wait.mark;
    return {
      kind: 'last-holder',
      detail: `${node} may have newer files than the last save, and gets ${formatDuration(this.#waitMs)} to return`,
      awaitedNode: node,
    };
  }

  /** Begins a term, which ends any wait. `own` is the last term in this node's folder. */
  async findAbsentee(own: TermId | null, signal: AbortSignal): Promise<Absentee | null> {
    const waitedFor = this.#wait?.mark.token;
    this.#wait = null;
    this.#known = {};
    const mark = await this.#readMark(signal);
    signal.throwIfAborted();
    this.isAwaited = mark !== null && isOwn(mark, own);
    if (mark === null || this.isAwaited) return null;
    // The witness has stopped polling, so later it would take a wait for a rescue's claim for an outage.
    const wasSeenToEnd = this.#witness?.sawEndOf(mark.token) === true;
    return { mark, wasSeenToEnd, hasHadWait: waitedFor === mark.token || this.#waitMs === 0 };
  }

  /** Rejects if the term ends meanwhile, because a wait that began after that would have no countdown. */
  async examine({ mark, wasSeenToEnd, hasHadWait }: Absentee, signal: AbortSignal): Promise<LastHolder> {
    const { client, name } = this.#site;
    const read = <T>(request: () => Promise<T>): Promise<T> =>
      outlastOutage(client.clock, request, { signal }).finally(() => signal.throwIfAborted());
    if (wasSeenToEnd && (await read(() => client.kv.get(recordKey(name, 'running'))))) return 'lost';
    // A mark from a backup names a node whose files would lose anyway.
    if ((await read(() => client.status())).clusterId !== mark.clusterId) return 'lost';
    return hasHadWait ? 'overdue' : 'expected';
  }

  /** The wait impedes this node's next campaign. */
  async beginWait({ mark }: Absentee, lock: LockHandle): Promise<void> {
    invariant(this.#site, !this.isAwaited, 'a node does not wait for itself');
    this.#wait = { mark, leftMs: this.#waitMs };
    // The other standbys may not have shared the outage.
    await this.#delete('running', lock);
  }

  /** The service continues without the absentee's files, so no other node must wait for it. */
  async passOver({ mark }: Absentee, lastHolder: LastHolder, lock: LockHandle): Promise<void> {
    if (lastHolder === 'overdue') {
      this.#site.warn(`Warning: ${mark.node} has not returned, so the service continues from the last save.`);
      await briefly(this.#site, reportAbsentFiles(this.#site, mark.node, mark.path));
    }
    void this.#delete('holder', lock);
  }

  /** Records that the service runs here. After a refusal, as on full disks, a later call is the retry. */
  markRunning(lock: LockHandle, { clusterId, token }: TermId, path: string): Promise<void> {
    const { client, name, node } = this.#site;
    const writes = [
      { put: recordKey(name, 'holder'), value: JSON.stringify({ node, path, clusterId, token }) },
      { put: recordKey(name, 'running'), value: '' },
    ];
    invariant(this.#site, this.#wait === null, 'a node that waits for the last holder runs no service');
    this.isAwaited = true;
    return this.#write(lock, { holder: true, running: true }, () => client.write(writes, { lock }));
  }

  /** Makes the standbys wait for this node, unless `clear` follows. */
  async markStopped(lock: LockHandle): Promise<void> {
    if (this.isAwaited) await this.#delete('running', lock);
  }

  async clear(lock: LockHandle): Promise<void> {
    if (this.isAwaited) await this.#delete('holder', lock);
  }

  #delete(key: 'holder' | 'running', lock: LockHandle): Promise<void> {
    const { client, name } = this.#site;
    return this.#write(lock, { [key]: false }, () =>
      client.kv.delete(recordKey(name, key), { lock }).catch((error: unknown) => {
        if (!isRefusal(error, 'no-such-key')) throw error;
      }),
    );
  }

  async #write(lock: LockHandle, effect: Known, request: () => Promise<unknown>): Promise<void> {
    const known = this.#known;
    const write = async (): Promise<void> => {
      const isDone = Object.entries(effect).every(([key, exists]) => known[key as keyof Known] === exists);
      if (isDone || !lock.held) return;
      await outlastOutage(this.#site.client.clock, request, { signal: lock.signal });
      Object.assign(known, effect);
    };
    this.#writes = unlessAborted(this.#writes.then(write), lock.signal).catch(tolerate(this.#site));
    await this.#writes;
  }

  /** Null also if a later term has saved without updating the keys, as in data written by 0.12.0. */
  async #readMark(signal: AbortSignal): Promise<Mark | null> {
    const { client, name } = this.#site;
    const read = () => Promise.all([readHolderMark(this.#site), client.kv.get(headKey(name))]);
    const [mark, headEntry] = await outlastOutage(client.clock, read, { signal });
    const head = headEntry && parseHead(headEntry);
    return mark && head && head.token <= mark.token ? { ...mark, node: escapeControls(mark.node) } : null;
  }

  /** The wait also ends when any node has taken the folder over. */
  async #countDown(signal: AbortSignal): Promise<void> {
    const { client, name } = this.#site;
    const wait = this.#wait;
    if (wait === null) return;
    let polledAtMs = client.clock.now();
    await scoped(signal, (waiting, cancel) =>
      poll(this.#site, POLL_MS, waiting, async () => {
        const [mark, report] = await Promise.all([this.#readMark(waiting), client.kv.get(reportKey(name))]);
        wait.leftMs -= Math.min(POLL_COUNTED_MS_MAX, client.clock.now() - polledAtMs);
        polledAtMs = client.clock.now();
        if (waiting.aborted || (mark?.token === wait.mark.token && report === null)) return;
        this.#wait = null;
        cancel();
      }),
    );
  }
}

/** The node that runs the service, or last ran it without a final save, and its folder. */
export async function readHolderMark({ client, name }: Site): Promise<Mark | null> {
  const entry = await client.kv.get(recordKey(name, 'holder'));
  return (
    entry && parseValue<Mark>(entry, { node: 'string', path: 'string', clusterId: 'string', token: 'number' })
  );
}
