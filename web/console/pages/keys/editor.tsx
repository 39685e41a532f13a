// Edits a draft of a key's value and TTL.

import { useEffect, useRef } from 'preact/hooks';
import { withControlPictures } from '../../format.ts';
import { Button, Problem } from '../widgets.tsx';
import type { Conflict, KeyEntry } from './api.ts';
import { type Draft, type Drafts, type LineEnding, NEW_KEY } from './drafts.ts';

export const Value = ({ text }: { readonly text: string }) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: a long value scrolls, also by keyboard.
  <pre class="value" tabIndex={0}>
    {withControlPictures(text)}
  </pre>
);

interface EditorProps {
  readonly drafts: Drafts;
  readonly id: string;
  readonly draft: Draft;
  /** The key as it is stored now, if it exists. */
  readonly stored?: KeyEntry | null | undefined;
  /** Called after a successful save, and when the user cancels. */
  readonly onEnd: (isSaved: boolean) => void;
}

/** Says what has happened to a key since it was `base`, as far as the page can know that. */
export function describeConflict({ current, mayBeOwn }: Conflict, base: Draft['base']): string {
  if (current !== null) {
    return mayBeOwn
      ? 'this key has changed, by your earlier attempt or by another client.'
      : 'another client has changed this key.';
  }
  if (base.owner !== undefined)
    return `this key no longer exists. It was bound to lock “${base.owner.lock}”.`;
  return base.ttlMs === undefined ? 'this key no longer exists.' : 'this key has expired, or it was deleted.';
}

/** Shows the stored value, and below it offers to overwrite exactly that revision. */
function SaveProblem(props: Pick<EditorProps, 'id' | 'draft'> & { save(expected: KeyEntry | null): void }) {
  const { id, draft, save } = props;
  if (draft.save.type === 'failed') return <Problem text={draft.save.message} />;
  if (draft.save.type !== 'conflict') return null;
  const { current, mayBeOwn } = draft.save;
  if (id === NEW_KEY) {
    const doubt = mayBeOwn ? ' Your earlier attempt may have created it.' : '';
    return <Problem text={`Not created: a key of this name already exists.${doubt}`} />;
  }
  const unbound = draft.base.owner === undefined ? '' : ' A new key would have no owner.';
  const outlook = current === null ? unbound : ' Its value is now:';
  return (
    <>
      <Problem text={`Not saved: ${describeConflict(draft.save, draft.base)}${outlook}`} />
      {current && <Value text={current.value} />}
      <div class="actions">
        <Button kind="danger" onClick={() => save(current)}>
          {current === null ? 'Create again' : 'Overwrite'}
        </Button>
      </div>
    </>
  );
}

function TtlFields(props: Pick<EditorProps, 'draft' | 'stored'> & { edit(changes: Partial<Draft>): void }) {
  const { draft, stored, edit } = props;
  const hasTtl = (stored ?? draft.base).ttlMs !== undefined || draft.ttl === 'remove';
  // There is nothing to keep once the save has found the key gone.
  const isGone = draft.save.type === 'conflict' && draft.save.current === null;
  return (
    <div class="actions">
      <select
        aria-label="TTL"
        value={draft.ttl}
        onChange={(event) => edit({ ttl: event.currentTarget.value as Draft['ttl'] })}
      >
        {!(hasTtl && isGone) && <option value="keep">{hasTtl ? 'Keep the TTL' : 'No TTL'}</option>}
        <option value="set">Set a TTL</option>
        {hasTtl && <option value="remove">Remove the TTL</option>}
      </select>
      {draft.ttl === 'set' && (
        <input
          type="text"
          aria-label="Expires after"
          placeholder="30s, 5m, 2h, 7d"
          autocapitalize="off"
          value={draft.ttlText}
          onInput={(event) => edit({ ttlText: event.currentTarget.value })}
        />
      )}
    </div>
  );
}

export function Editor({ drafts, id, draft, stored, onEnd }: EditorProps) {
  const field = useRef<HTMLTextAreaElement>(null);
  useEffect(() => {
    if (id !== NEW_KEY) field.current?.focus();
    return () => {
      if (drafts.value.get(id)?.isChanged === false) drafts.put(id, null);
    };
  }, []);
  const edit = (changes: Partial<Draft>): void => drafts.change(id, { ...changes, isChanged: true });
  const save = (expected: Draft['base'] | null): void =>
    void drafts.save(id, expected).then((isSaved) => isSaved && onEnd(true));
  const cancel = (): void => {
    onEnd(false);
    drafts.put(id, null);
  };
  return (
    <>
      <textarea
        ref={field}
        aria-label="Value"
        placeholder="Value"
        rows={8}
        spellcheck={false}
        value={draft.text}
        onInput={(event) => edit({ text: event.currentTarget.value })}
        onPaste={(event) => event.clipboardData?.getData('text').includes('\r') && edit({ hadReturns: true })}
      />
      <TtlFields draft={draft} stored={stored} edit={edit} />
      <div class="actions">
        <Button kind="primary" isDisabled={draft.save.type === 'in-flight'} onClick={() => save(draft.base)}>
          {id === NEW_KEY ? 'Create' : 'Save'}
        </Button>
        <Button onClick={cancel}>Cancel</Button>
        <select
          aria-label="Line endings"
          value={draft.lineEnding}
          onChange={(event) => edit({ lineEnding: event.currentTarget.value as LineEnding })}
        >
          <option value="LF">LF line endings</option>
          <option value="CRLF">CRLF line endings</option>
        </select>
      </div>
      {draft.hadReturns && draft.lineEnding === 'LF' && (
        <p class="caution">The text had carriage returns. Saving converts its line endings to LF.</p>
      )}
      <SaveProblem id={id} draft={draft} save={save} />
      {withControlPictures(draft.text) !== draft.text && (
        <>
          <p class="note">The text field does not show control characters. With them, your text reads:</p>
          <Value text={draft.text} />
        </>
      )}
    </>
  );
}
