// The user's unsaved edits of keys. They outlive the editor, so that selecting another key or replacing a revoked token
// loses nothing. They are in the tab's memory only, because a value may be a secret.
//
// Invariant: only an API token with the name of the one that began a draft can see it.

import { formatDuration, parseLongDuration } from '../../../../host/parsing/durations.ts';
import type { TokenScope } from '../session.ts';
import { Cell } from '../state.ts';
import { type Conflict, type KeyChange, type KeyEntry, KeyWriter } from './api.ts';

export type LineEnding = 'LF' | 'CRLF';

export interface Draft {
  readonly key: string;
  /** With LF line endings, to which a text area converts all others. */
  readonly text: string;
  readonly lineEnding: LineEnding;
  /** What saving does with the key's TTL. `ttlText` is the new one, as typed. */
  readonly ttl: 'keep' | 'remove' | 'set';
  readonly ttlText: string;
  /** The entry that the user began with. Its revision is 0 for a new key. */
  readonly base: Pick<KeyEntry, 'value' | 'revision' | 'ttlMs' | 'owner'>;
  readonly isChanged: boolean;
  /** Whether the value or a pasted text had carriage returns. */
  readonly hadReturns: boolean;
  readonly writer: KeyWriter;
  readonly save:
    | { readonly type: 'idle' | 'in-flight' }
    | { readonly type: 'failed'; readonly message: string }
    | Conflict;
}

/** The id of the draft of a new key. Every other draft has its key as its id, and no key is empty. */
export const NEW_KEY = '';

export function lineEndingOf(value: string): LineEnding | 'mixed' {
  if (!value.includes('\r')) return 'LF';
  return /[\r\n]/.test(value.replaceAll('\r\n', '')) ? 'mixed' : 'CRLF';
}

const valueToSave = ({ text, lineEnding }: Draft): string =>
  lineEnding === 'CRLF' ? text.replaceAll('\n', '\r\n') : text;

function ttlToSave({ ttl, ttlText }: Draft): KeyChange['ttlMs'] {
  if (ttl !== 'set') return ttl === 'keep' ? undefined : null;
  // The page itself writes a TTL as `4 min 30 s`.
  const ttlMs = parseLongDuration(ttlText.toLowerCase().replace(/\s/g, '').replace('min', 'm'));
  if (!ttlMs) throw new Error('Enter the TTL as a number with its unit, such as 30s, 5m, 2h or 7d.');
  return Math.ceil(ttlMs);
}

export const newDraft = (key: string, base: Draft['base']): Draft => ({
  key,
  text: base.value.replace(/\r\n?/g, '\n'),
  lineEnding: lineEndingOf(base.value) === 'CRLF' ? 'CRLF' : 'LF',
  ttl: 'keep',
  ttlText: '',
  base,
  isChanged: false,
  hadReturns: base.value.includes('\r'),
  writer: new KeyWriter(),
  save: { type: 'idle' },
});

/** The drafts of one API token, by id. */
export class Drafts extends Cell<ReadonlyMap<string, Draft>> {
  /** Null discards the draft. */
  put(id: string, draft: Draft | null): void {
    const next = new Map(this.value);
    if (draft === null) next.delete(id);
    else next.set(id, draft);
    this.set(next);
  }

  /** Does nothing if the draft has been discarded. */
  change(id: string, changes: Partial<Draft>): void {
    const draft = this.value.get(id);
    if (draft !== undefined) this.put(id, { ...draft, ...changes });
  }

  /** Writes a draft if its key is still `expected`, or absent for null, and resolves to whether that succeeded. */
  async save(id: string, expected: Draft['base'] | null): Promise<boolean> {
    const draft = this.value.get(id)!;
    const { key, writer } = draft;
    const { revision = 0, owner, ttlMs: previousTtlMs } = expected ?? {};
    this.change(id, { save: { type: 'in-flight' } });
    try {
      if (key === '') throw new Error('Enter a name for the key.');
      const [value, ttlMs] = [valueToSave(draft), ttlToSave(draft)];
      const outcome = await writer.write({ key, value, revision, ttlMs, owner });
      if (outcome.type === 'written') {
        const newTtlMs = ttlMs === undefined ? previousTtlMs : ttlMs;
        const lifetime = { ...(owner && { owner }), ...(newTtlMs && { ttlMs: newTtlMs }) };
        this.#settle(id, draft, { value, revision: outcome.revision, ...lifetime });
      } else this.#refuse(id, outcome);
      return outcome.type === 'written';
    } catch (error) {
      this.change(id, { save: { type: 'failed', message: (error as Error).message } });
      return false;
    }
  }

  /** Ends a draft that was stored as `base`. Whatever the user has changed since `saved` remains a draft. */
  #settle(id: string, saved: Draft, base: Draft['base']): void {
    const draft = this.value.get(id);
    if (draft === undefined) return;
    const idle = { ...draft, save: { type: 'idle' } } as const;
    if (draft.key !== saved.key) this.put(id, idle);
    else {
      this.put(id, null);
      const hasOtherTtl = draft.ttl !== saved.ttl || draft.ttlText !== saved.ttlText;
      if (valueToSave(draft) !== base.value || hasOtherTtl) this.put(draft.key, { ...idle, base });
    }
  }

  /** A key that is gone has no TTL to keep, so the draft gets the one that the user saw. Otherwise it would be permanent. */
  #refuse(id: string, conflict: Conflict): void {
    const { ttl, base } = this.value.get(id) ?? {};
    const lostTtlMs = conflict.current === null && ttl === 'keep' ? base?.ttlMs : undefined;
    const ttlText = formatDuration(Math.max(1, Math.ceil((lostTtlMs ?? 0) / 1_000)) * 1_000);
    this.change(id, { save: conflict, ...(lostTtlMs !== undefined && { ttl: 'set', ttlText }) });
  }
}

const draftsByToken = new Map<string, Drafts>();

export function draftsOf({ name }: TokenScope): Drafts {
  if (!draftsByToken.has(name)) draftsByToken.set(name, new Drafts(new Map()));
  return draftsByToken.get(name)!;
}

export const unsavedDraftCount = (): number =>
  [...draftsByToken.values()].flatMap(({ value }) => [...value.values()]).filter(({ isChanged }) => isChanged)
    .length;

export const discardAllDrafts = (): void => draftsByToken.clear();

addEventListener('beforeunload', (event) => {
  if (unsavedDraftCount() > 0) event.preventDefault();
});
