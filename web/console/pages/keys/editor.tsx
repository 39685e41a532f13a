// Edits a draft of a key's value.

import { useEffect, useRef } from 'preact/hooks';
import { Button, Problem } from '../widgets.tsx';
import { changeDraft, type Draft, drafts, type LineEnding, NEW_KEY, saveDraft, setDraft } from './drafts.ts';

export const Value = ({ text }: { readonly text: string }) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: a long value scrolls, also by keyboard.
  <pre class="value" tabIndex={0}>
    {text}
  </pre>
);

interface EditorProps {
  readonly id: string;
  readonly draft: Draft;
  /** Called after a successful save, and when the user cancels. */
  readonly onEnd: (isSaved: boolean) => void;
}

/** Shows the other client's value, and below it offers to overwrite exactly that revision. */
function SaveProblem({ id, draft, save }: Omit<EditorProps, 'onEnd'> & { save(revision: number): void }) {
  if (draft.save.type === 'failed') return <Problem text={draft.save.message} />;
  if (draft.save.type !== 'conflict') return null;
  if (id === NEW_KEY) return <Problem text="Not created: a key of this name already exists." />;
  const { current } = draft.save;
  const change = current === null ? 'deleted this key.' : 'changed this key. Its value is now:';
  return (
    <>
      <Problem text={`Not saved: another client has ${change}`} />
      {current && <Value text={current.value} />}
      <div class="actions">
        <Button kind="danger" onClick={() => save(current?.revision ?? 0)}>
          Overwrite
        </Button>
      </div>
    </>
  );
}

export function Editor({ id, draft, onEnd }: EditorProps) {
  const field = useRef<HTMLTextAreaElement>(null);
  useEffect(() => {
    if (id !== NEW_KEY) field.current?.focus();
    return () => {
      if (drafts.value.get(id)?.isChanged === false) setDraft(id, null);
    };
  }, []);
  const edit = (changes: Partial<Draft>): void => changeDraft(id, { ...changes, isChanged: true });
  const save = (revision: number): void =>
    void saveDraft(id, revision).then((isSaved) => isSaved && onEnd(true));
  const cancel = (): void => {
    onEnd(false);
    setDraft(id, null);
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
      <div class="actions">
        <Button
          kind="primary"
          isDisabled={draft.save.type === 'in-flight'}
          onClick={() => save(draft.base.revision)}
        >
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
    </>
  );
}
