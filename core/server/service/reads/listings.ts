/**
 * Consistent paginated listings. The client numbers its listing, and the server retains what later pages need: a view
 * of the keys, or pre-rendered pages of logs or locks.
 *
 * A listing exists only in this server's memory and may be dropped at any time. The client detects that from a page of
 * keys with a different revision, or from a refused page of logs or locks.
 */

import { CODES } from '../../../base/codes.ts';
import { LOGS_MAX } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import { VIEW_IDLE_MS, VIEW_RETRY_MS } from '../../../base/timeouts.ts';
import type { KvPage, KvView, LifetimeOf } from '../../../state-machine/kv-view.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import type { ListBody, ResponseBody } from '../../../wire/client-messages.ts';
import type { Counters } from '../../counters.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import { refusal } from '../responses/response-sender.ts';

/** How many listings of each type are kept. One client gets at most half of them. */
export const LISTINGS_MAX = 32;
/**
 * The total size of the overwritten entries that views may retain. The oldest view is exempt, so that one listing
 * always finishes.
 */
export const RETAINED_BYTES_MAX = 64 * 1_048_576;
/** Pages are rendered ahead for this many logs, or holders and waiters. More would block the event loop for too long. */
const RENDERED_ITEMS_MAX = LOGS_MAX;

type Page = Extract<ResponseBody, { type: 'logs' | 'locks' }>;
type Body<T extends ListBody['type']> = Extract<ListBody, { type: T }>;

interface Listing {
  readonly client: string;
  readonly type: ListBody['type'];
  readonly view?: KvView;
  /** Keyed by each page's `after` cursor. */
  readonly pages?: ReadonlyMap<string, Page>;
  isFinished: boolean;
  timer?: Timer;
}

/** The source of the lifetimes in a page of keys. */
interface Lifetimes {
  readonly of: LifetimeOf;
  /** The current cluster time. */
  readonly nowMs: number;
}

export class Listings {
  readonly #clock: PauseAwareTime;
  readonly #counters: Counters;
  /** The open listings by id, the oldest first. */
  readonly #open = new Map<string, Listing>();

  constructor(clock: PauseAwareTime, counters: Counters) {
    this.#clock = clock;
    this.#counters = counters;
  }

  /** A page of keys: from the listing's view if there is one, and otherwise from the current state. */
  keys(client: string, body: Body<'kv-list'>, kv: Machine['kv'], lifetimes?: Lifetimes): ResponseBody {
    const { type, prefix, after, limit } = body;
    const id = idOf(client, body);
    const view = this.#open.get(id)?.view;
    const viewPage = view?.prefix === prefix ? view.list(after, limit) : null;
    if (view !== undefined && viewPage !== null) {
      this.#touch(id, viewPage.more);
      const atRevision = lifetimes && { ...lifetimes, of: (key: string) => view.lifetimeOf(key) };
      return keyPage(viewPage, view.revision, atRevision);
    }
    const page = kv.list(prefix, after, limit);
    if (page.more && body.listing !== undefined && view === undefined && this.#ensureCapacity(client, type)) {
      this.#open.set(id, { client, type, view: kv.view(prefix, lifetimes?.of), isFinished: false });
      this.#touch(id, true);
    }
    return keyPage(page, kv.revision, lifetimes);
  }

  /** A page of logs or locks. `render` makes one from the current state. */
  page<B extends Body<'log-list' | 'lock-list'>>(
    client: string,
    body: B,
    render: (body: B) => Page,
  ): ResponseBody {
    if (body.listing === undefined) return render(body);
    const id = idOf(client, body);
    if (!this.#open.has(id)) {
      if (body.after !== '') return refusal(CODES.trimmed, 'history-trimmed');
      const first = render(body);
      if (!first.more || namesOf(first).length >= body.limit) return first;
      if (!this.#ensureCapacity(client, body.type)) return refusal(CODES.unavailable, 'queue-full');
      const pages = renderAhead(body, first, render);
      this.#open.set(id, { client, type: body.type, pages, isFinished: false });
    }
    const page = this.#open.get(id)?.pages?.get(body.after) ?? render(body);
    this.#touch(id, page.more && namesOf(page).length < body.limit);
    return page;
  }

  /** Called after keys have changed. Drops the views that do not fit RETAINED_BYTES_MAX beside older ones. */
  limitRetained(): void {
    let retainedBytes = 0;
    let isOldest = true;
    for (const [id, { view, isFinished }] of this.#open) {
      if (view === undefined || isFinished) continue;
      if (isOldest || retainedBytes + view.retainedBytes <= RETAINED_BYTES_MAX)
        retainedBytes += view.retainedBytes;
      else if (view.retainedBytes > 0) {
        this.#counters.add('dropped.listing');
        this.#close(id);
      }
      isOldest = false;
    }
  }

  closeAll(): void {
    for (const id of this.#open.keys()) this.#close(id);
  }

  #ensureCapacity(client: string, type: Listing['type']): boolean {
    const sameType = [...this.#open].filter(([, listing]) => listing.type === type);
    const ownListings = sameType.filter(([, listing]) => listing.client === client);
    const listingsAtLimit =
      ownListings.length >= LISTINGS_MAX / 2
        ? ownListings
        : sameType.length >= LISTINGS_MAX
          ? sameType
          : null;
    if (listingsAtLimit === null) return true;
    const finished = listingsAtLimit.find(([, listing]) => listing.isFinished);
    if (finished === undefined) this.#counters.add('dropped.listing');
    else this.#close(finished[0]);
    return finished !== undefined;
  }

  #touch(id: string, more: boolean): void {
    const listing = this.#open.get(id) as Listing;
    listing.isFinished = !more;
    listing.timer?.cancel();
    listing.timer = this.#clock.after(more ? VIEW_IDLE_MS : VIEW_RETRY_MS, () => this.#close(id));
  }

  #close(id: string): void {
    const listing = this.#open.get(id);
    listing?.timer?.cancel();
    listing?.view?.close();
    this.#open.delete(id);
  }
}

/** An ephemeral key may also have a TTL. It reports that only if the page has owners, which mark it as ephemeral. */
export function lifetimesOf({ kv, keyExpiries }: Machine, nowMs: number, hasOwners = false): Lifetimes {
  return {
    of: (key) => (hasOwners || kv.ownerToken(key) === 0 ? keyExpiries.atMs(key) : 'ephemeral'),
    nowMs,
  };
}

function keyPage(page: KvPage, revision: number, source: Lifetimes | undefined): ResponseBody {
  if (source === undefined) return { type: 'kv-entries', ...page, revision };
  const lifetimes = page.entries.flatMap(({ key }, index) => {
    const lifetime = source.of(key);
    if (lifetime === null) return [];
    return { index, ttlMs: lifetime === 'ephemeral' ? 0 : Math.max(1, lifetime - source.nowMs) };
  });
  return { type: 'kv-entries', ...page, revision, lifetimes };
}

/** Adds the current owners of a page's ephemeral keys. */
export function withOwners(page: ResponseBody, machine: Machine): ResponseBody {
  if (page.type !== 'kv-entries') return page;
  const owners = page.entries.flatMap(({ key }) => {
    const grant = machine.grant(machine.kv.ownerToken(key));
    return grant === null ? [] : [{ key, lock: grant.lock, token: grant.token }];
  });
  return { ...page, owners };
}

const idOf = (client: string, { type, listing }: ListBody): string => `${client} ${type} ${listing}`;

const namesOf = (page: Page): string[] =>
  page.type === 'logs' ? page.logs.map(({ name }) => name) : page.locks.map(({ lock }) => lock);

const countItems = (page: Page): number =>
  page.type === 'logs'
    ? page.logs.length
    : page.locks.reduce((items, { grants, waiters }) => items + grants.length + waiters.length, 0);

/** The pages that a client requests after `first`, until it has `body.limit` names. */
function renderAhead<B extends ListBody>(body: B, first: Page, render: (body: B) => Page): Map<string, Page> {
  const pages = new Map([['', first]]);
  let { limit } = body;
  for (
    let page = first, items = countItems(first);
    page.more && items < RENDERED_ITEMS_MAX;
    items += countItems(page)
  ) {
    const names = namesOf(page);
    const after = names.at(-1);
    limit -= names.length;
    if (after === undefined || limit <= 0) break;
    page = render({ ...body, after, limit });
    pages.set(after, page);
  }
  return pages;
}
