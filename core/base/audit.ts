/**
 * Audit lines: who was refused, and who removed data or changed the cluster. Servers and gateways write them to their
 * ordinary log, marked by the field `audit`.
 *
 * Invariants:
 * - A line has names, but no value, record or secret.
 * - The number and the size of the lines are bounded, so that no client can wear out an SD card. Each type of action
 *   has its own budget, so that a flood of one hides no other.
 */

import type { Clock, LogFields, Logger } from './ports.ts';

const WINDOW_MS = 60_000;
/** The lines for one type of action in one window: about one client, and about all. */
const CLIENT_LINES_MAX = 10;
const LINES_MAX = 60;
const TEXT_CHARACTERS_MAX = 300;

export type AuditedAction =
  | { readonly type: 'refused'; readonly reason: string; readonly route: string; readonly detail: string }
  | { readonly type: 'force-release'; readonly lock: string; readonly token?: number | undefined }
  | { readonly type: 'delete-log' | 'keep-log'; readonly log: string }
  | { readonly type: 'trim-log'; readonly log: string; readonly before: number }
  | { readonly type: 'delete-queue'; readonly log: string; readonly queue: string }
  | { readonly type: 'delete-keys'; readonly prefix: string; readonly keys: number }
  | { readonly type: 'member-add' | 'member-remove' | 'transfer-leader'; readonly member: string }
  | { readonly type: 'raise-version' };

/** `client` is the name of an API token, or the name that a client has given itself. */
export interface Actor {
  readonly client: string | null;
  readonly address: string;
  /** What a proxy, or the client itself, claims to be the client's address. */
  readonly forwardedFor?: string | undefined;
}

/** No request deletes a prefix. A client does it with transactions that only delete, so each of those is audited. */
export function keyDeletion(keys: readonly string[]): AuditedAction {
  let prefix = keys[0] ?? '';
  for (const key of keys) while (!key.startsWith(prefix)) prefix = prefix.slice(0, -1);
  return { type: 'delete-keys', prefix, keys: keys.length };
}

function describe(action: AuditedAction): string {
  switch (action.type) {
    case 'refused':
      return 'a request was refused';
    case 'force-release':
      return `lock "${action.lock}" was taken by force`;
    case 'delete-log':
      return `log "${action.log}" was deleted`;
    case 'keep-log':
      return `the retention of log "${action.log}" was changed`;
    case 'trim-log':
      return `log "${action.log}" was trimmed`;
    case 'delete-queue':
      return `queue "${action.queue}" of "${action.log}" was deleted`;
    case 'delete-keys':
      return `deleted ${action.keys} of the keys that begin with "${action.prefix}"`;
    case 'member-add':
      return `member "${action.member}" was added or moved`;
    case 'member-remove':
      return `member "${action.member}" was removed`;
    case 'transfer-leader':
      return 'leadership was transferred';
    case 'raise-version':
      return 'the cluster version was set to the highest that all members support';
  }
}

export class AuditLog {
  readonly #logger: Logger;
  readonly #clock: Pick<Clock, 'now'>;
  /** The lines of the current window, by type and by type and actor. */
  readonly #counts = new Map<string, number>();
  #windowEndsAt = Number.NEGATIVE_INFINITY;

  constructor(logger: Logger, clock: Pick<Clock, 'now'>) {
    this.#logger = logger;
    this.#clock = clock;
  }

  /** Does nothing if `action` is null. */
  record(action: AuditedAction | null, actor: Actor): void {
    if (action === null) return;
    if (this.#clock.now() >= this.#windowEndsAt) {
      this.#counts.clear();
      this.#windowEndsAt = this.#clock.now() + WINDOW_MS;
    }
    const { type, ...details } = action;
    const actorKey = `${action.type === 'refused' ? action.reason : type} ${actor.address} ${actor.client}`;
    const [ofActor = 0, ofAll = 0] = [this.#counts.get(actorKey), this.#counts.get(type)];
    if (ofActor === CLIENT_LINES_MAX || ofAll === LINES_MAX) return;
    this.#counts.set(actorKey, ofActor + 1).set(type, ofAll + 1);
    const fields: LogFields = { audit: type, ...actor, ...details };
    const shortened = Object.entries(fields).map(([name, value]) => [
      name,
      typeof value === 'string' ? value.slice(0, TEXT_CHARACTERS_MAX) : value,
    ]);
    const level = type === 'refused' || type === 'force-release' ? 'warn' : 'info';
    this.#logger.log(level, describe(action), Object.fromEntries(shortened));
    const whose = ofAll + 1 === LINES_MAX ? 'all clients' : ofActor + 1 === CLIENT_LINES_MAX && 'this client';
    if (whose)
      this.#logger.log('warn', `further such lines about ${whose} are omitted for up to a minute`, {
        audit: type,
      });
  }
}
