// The user's unsaved edits of keys. They outlive the editor, so that selecting another key or signing in again loses
// nothing. They are in the tab's memory only, because a value may be a secret.

import { Cell } from '../state.ts';
import { type KeyEntry, writeKey } from './api.ts';

export type LineEnding = 'LF' | 'CRLF';

export interface Draft {
  readonly key: string;
  /** With LF line endings, to which a text area converts all others. */
  readonly text: string;
  readonly lineEnding: LineEnding;
  /** The value that the user began with, and its revision. That is 0 for a new key. */
  readonly base: { readonly value: string; readonly revision: number };
  readonly isChanged: boolean;
  /** Whether the value or a pasted text had carriage returns. */
  readonly hadReturns: boolean;
  /** The values that were sent without a confirmation. */
  readonly unconfirmed: readonly string[];
  readonly save:
    | { readonly type: 'idle' | 'in-flight' }
    | { readonly type: 'failed'; readonly message: string }
    | { readonly type: 'conflict'; readonly current: KeyEntry | null };
}

/** The id of the draft of a new key. Every other draft has its key as its id, and no key is empty. */
export const NEW_KEY = '';

export const drafts = new Cell<ReadonlyMap<string, Draft>>(new Map());

addEventListener('beforeunload', (event) => {
  if ([...drafts.value.values()].some(({ isChanged }) => isChanged)) event.preventDefault();
});

export function lineEndingOf(value: string): LineEnding | 'mixed' {
  if (!value.includes('\r')) return 'LF';
  return /[\r\n]/.test(value.replaceAll('\r\n', '')) ? 'mixed' : 'CRLF';
}

const valueToSave = ({ text, lineEnding }: Draft): string =>
  lineEnding === 'CRLF' ? text.replaceAll('\n', '\r\n') : text;

export const newDraft = (key: string, base: Draft['base']): Draft => ({
  key,
  text: base.value.replace(/\r\n?/g, '\n'),
  lineEnding: lineEndingOf(base.value) === 'CRLF' ? 'CRLF' : 'LF',
  base,
  isChanged: false,
  hadReturns: base.value.includes('\r'),
  unconfirmed: [],
  save: { type: 'idle' },
});

/** Null discards the draft. */
export function setDraft(id: string, draft: Draft | null): void {
  const next = new Map(drafts.value);
  if (draft === null) next.delete(id);
  else next.set(id, draft);
  drafts.set(next);
}

/** Does nothing if the draft has been discarded. */
export function changeDraft(id: string, changes: Partial<Draft>): void {
  const draft = drafts.value.get(id);
  if (draft !== undefined) setDraft(id, { ...draft, ...changes });
}

/** Ends a draft whose value `saved` now has `revision`. Whatever the user has typed meanwhile remains a draft. */
function settle(id: string, saved: Draft, revision: number): void {
  const draft = drafts.value.get(id);
  if (draft === undefined) return;
  const idle = { ...draft, unconfirmed: [], save: { type: 'idle' } } as const;
  const value = valueToSave(saved);
  if (draft.key !== saved.key) setDraft(id, idle);
  else {
    setDraft(id, null);
    if (valueToSave(draft) !== value) setDraft(draft.key, { ...idle, base: { value, revision } });
  }
}

/** Writes a draft if its key is at `revision`, and resolves to whether that succeeded. */
export async function saveDraft(id: string, revision: number): Promise<boolean> {
  const draft = drafts.value.get(id)!;
  const value = valueToSave(draft);
  changeDraft(id, { save: { type: 'in-flight' } });
  try {
    if (draft.key === '') throw new Error('Enter a name for the key.');
    const outcome = await writeKey(draft.key, value, revision, draft.unconfirmed);
    if (outcome.type === 'written') settle(id, draft, outcome.revision);
    else changeDraft(id, { save: outcome });
    return outcome.type === 'written';
  } catch (error) {
    const unconfirmed = [...new Set([...draft.unconfirmed, value])];
    changeDraft(id, { unconfirmed, save: { type: 'failed', message: (error as Error).message } });
    return false;
  }
}
