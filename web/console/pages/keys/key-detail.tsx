// Shows, edits, deletes and creates one key. Every write is a compare-and-swap on the revision that the user saw.

import { useEffect, useRef, useState } from 'preact/hooks';
import { formatBytes, formatCount, formatSpan } from '../../format.ts';
import { go, linkTo } from '../router.ts';
import { allows, hasStatus, type TokenScope } from '../session.ts';
import { usePolled } from '../state.ts';
import { Button, Confirm, Detail, Facts, Problem, Spaced } from '../widgets.tsx';
import { createKey, deleteKey, type KeyEntry, readKey, replaceValue } from './api.ts';

const POLL_INTERVAL_MS = 1_000;
const PRECONDITION_FAILED = 412;

interface EditorProps {
  readonly initial: string;
  readonly action: string;
  readonly hasFocus?: boolean;
  readonly save: (value: string) => Promise<unknown>;
  readonly onCancel: () => void;
}

function Editor({ initial, action, hasFocus, save, onCancel }: EditorProps) {
  const field = useRef<HTMLTextAreaElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);
  useEffect(() => {
    if (hasFocus) field.current?.focus();
  }, []);
  // A text area converts every line ending to LF.
  const isCrlf = initial.includes('\r') && !/[\r\n]/.test(initial.replaceAll('\r\n', ''));
  const submit = (): void => {
    const { value } = field.current!;
    setBusy(true);
    setError(null);
    save(isCrlf ? value.replaceAll('\n', '\r\n') : value)
      .catch((failure: Error) => setError(failure.message))
      .finally(() => setBusy(false));
  };
  return (
    <>
      <textarea
        ref={field}
        aria-label="Value"
        placeholder="Value"
        rows={8}
        spellcheck={false}
        defaultValue={initial}
      />
      {initial.includes('\r') && !isCrlf && <p class="caution">Saving converts the line endings to LF.</p>}
      <div class="actions">
        <Button kind="primary" isDisabled={isBusy} onClick={submit}>
          {action}
        </Button>
        <Button onClick={onCancel}>Cancel</Button>
      </div>
      <Problem text={error} />
    </>
  );
}

export function NewKey({ prefix, onChange }: { readonly prefix: string; readonly onChange: () => void }) {
  const [key, setKey] = useState(prefix);
  const closeUrl = linkTo({ new: null });
  const create = async (value: string): Promise<void> => {
    if (key === '') throw new Error('Enter a name for the key.');
    await createKey(key, value).catch((error: unknown) => {
      throw hasStatus(error, PRECONDITION_FAILED) ? new Error(`The key “${key}” already exists.`) : error;
    });
    go(linkTo({ new: null, key }));
    onChange();
  };
  return (
    <Detail title="New key" closeUrl={closeUrl}>
      <input
        type="text"
        class="literal"
        aria-label="Key"
        placeholder="Key"
        autocapitalize="off"
        spellcheck={false}
        value={key}
        onInput={(event) => setKey(event.currentTarget.value)}
      />
      <Editor initial="" action="Create" save={create} onCancel={() => go(closeUrl)} />
    </Detail>
  );
}

const factsOf = ({ revision, bytes, owner, ttlMs }: KeyEntry) => ({
  Revision: formatCount(revision),
  Size: formatBytes(bytes),
  TTL: ttlMs === undefined ? 'none' : formatSpan(ttlMs),
  Owner: owner === undefined ? 'none' : `lock ${owner.lock}, token ${formatCount(owner.token)}`,
});

const Value = ({ text }: { readonly text: string }) => (
  // biome-ignore lint/a11y/noNoninteractiveTabindex: a long value scrolls, also by keyboard.
  <pre class="value" tabIndex={0}>
    {text}
  </pre>
);

/** After a conflict, shows the other client's value and offers to overwrite exactly that revision. */
function EditKey({ base, onEnd }: { readonly base: KeyEntry; readonly onEnd: () => void }) {
  const [conflict, setConflict] = useState<{ readonly current: KeyEntry | null } | null>(null);
  const revision = conflict === null ? base.revision : (conflict.current?.revision ?? 0);
  const save = async (value: string): Promise<void> => {
    try {
      await replaceValue(base.key, value, revision);
      onEnd();
    } catch (error) {
      if (!hasStatus(error, PRECONDITION_FAILED, 404)) throw error;
      const current = await readKey(base.key, AbortSignal.timeout(10_000));
      setConflict({ current });
      const change = current === null ? 'deleted this key.' : 'changed this key. Its value is now:';
      throw new Error(`Not saved: another client has ${change}`);
    }
  };
  return (
    <>
      <Editor
        initial={base.value}
        action={conflict === null ? 'Save' : 'Overwrite'}
        hasFocus
        save={save}
        onCancel={onEnd}
      />
      {conflict?.current && <Value text={conflict.current.value} />}
    </>
  );
}

export function KeyDetail({
  name,
  scope,
  onChange,
}: {
  readonly name: string;
  readonly scope: TokenScope;
  readonly onChange: () => void;
}) {
  const {
    value: entry,
    error,
    refresh,
  } = usePolled<KeyEntry | null>(name, POLL_INTERVAL_MS, (signal, previous) =>
    readKey(name, signal, previous),
  );
  const [editing, setEditing] = useState<KeyEntry | null>(null);
  const [deleting, setDeleting] = useState<KeyEntry | null>(null);
  const isDisabled = !entry || !allows(scope, 'write', name);
  const closeUrl = linkTo({ key: null });
  const endEdit = (): void => {
    setEditing(null);
    refresh();
    onChange();
    document.getElementById('detail-title')?.focus();
  };
  const remove = async (): Promise<void> => {
    await deleteKey(name, deleting!.revision).catch((failure: unknown) => {
      throw hasStatus(failure, PRECONDITION_FAILED)
        ? new Error('Not deleted: another client has changed this key.')
        : failure;
    });
    go(closeUrl);
    onChange();
  };
  return (
    <Detail title={name} closeUrl={closeUrl}>
      {editing === null ? (
        <>
          <div class="actions">
            <Button isDisabled={isDisabled} onClick={() => setEditing(entry!)}>
              Edit
            </Button>
            <Button kind="danger" isDisabled={isDisabled} onClick={() => setDeleting(entry!)}>
              Delete
            </Button>
          </div>
          {entry && <Facts facts={factsOf(entry)} />}
          {entry && <Value text={entry.value} />}
          {entry === null && <p class="empty">This key does not exist.</p>}
        </>
      ) : (
        <EditKey base={editing} onEnd={endEdit} />
      )}
      <Problem text={error} />
      {deleting !== null && (
        <Confirm title="Delete this key?" action="Delete" run={remove} onClose={() => setDeleting(null)}>
          This deletes{' '}
          <span class="literal">
            <Spaced text={name} />
          </span>{' '}
          if it is still at revision {formatCount(deleting.revision)}. It cannot be undone.
        </Confirm>
      )}
    </Detail>
  );
}
