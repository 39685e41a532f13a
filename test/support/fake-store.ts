// Keys and values for tests of the client: the part of a server that lists them and reports their changes.

import type { KvChange } from '#core/state-machine/commands.ts';
import type { KvEntry } from '#core/wire/client-messages.ts';
import { oneServer, refused, type Scene } from './fake-servers.ts';

/** A store whose history can be forgotten, with pages of two. */
export class Store {
  readonly entries = new Map<string, KvEntry>();
  changes: KvChange[] = [];
  revision = 0;
  forgotten = 0;
  lists = 0;
  readonly #parked = new Set<() => boolean>();

  put(key: string, value: string | null): void {
    this.revision++;
    if (value === null) this.entries.delete(key);
    else this.entries.set(key, { key, value, revision: this.revision });
    this.changes.push({ key, value, revision: this.revision });
    for (const wake of [...this.#parked]) if (wake()) this.#parked.delete(wake);
  }

  /** Forgets all changes but the last `kept`. */
  forget(kept = 0): void {
    this.forgotten = this.revision - kept;
    this.changes = this.changes.filter(({ revision }) => revision > this.forgotten);
  }

  scene(options: Parameters<typeof oneServer>[1] = {}): Scene {
    return oneServer(
      {
        'kv-get': ({ body }, reply) => {
          if (body.type === 'kv-get')
            reply({ type: 'kv-value', entry: this.entries.get(body.key) ?? null, revision: this.revision });
        },
        'kv-list': ({ body }, reply) => {
          if (body.type !== 'kv-list') return;
          this.lists++;
          const keys = [...this.entries.keys()].filter((key) => key.startsWith(body.prefix)).sort();
          const rest = keys.filter((key) => key > body.after);
          const entries = rest.slice(0, 2).map((key) => this.entries.get(key) as KvEntry);
          reply({ type: 'kv-entries', entries, more: rest.length > 2, revision: this.revision });
        },
        'kv-changes': ({ body }, reply) => {
          if (body.type !== 'kv-changes') return;
          const run = (): boolean => {
            const changes = this.changes.filter(
              ({ key, revision }) => revision > body.since && key.startsWith(body.prefix),
            );
            if (body.since < this.forgotten) reply(refused(8, 'history-trimmed'));
            else if (changes.length === 0 && body.waitMs > 0) return false;
            else reply({ type: 'kv-changes', changes, revision: this.revision });
            return true;
          };
          if (!run()) this.#parked.add(run);
        },
      },
      options,
    );
  }
}
