// Components that several pages use. Preact inserts every string as text, never as markup.

import type { ComponentChildren } from 'preact';
import { useEffect, useId, useRef, useState } from 'preact/hooks';
import { formatCount } from '../format.ts';
import { go, linkTo } from './router.ts';

export const Problem = ({ text }: { readonly text: string | null }) =>
  text === null ? null : (
    <p class="problem" role="alert">
      {text}
    </p>
  );

export const Badge = ({
  tone = '',
  children,
}: {
  readonly tone?: string;
  readonly children: ComponentChildren;
}) => <span class={`badge ${tone}`}>{children}</span>;

/** A name whose leading, trailing, repeated and unusual spaces are marked. */
export const Spaced = ({ text }: { readonly text: string }) => (
  <>
    {text.split(/(^\s+|\s+$|\s{2,}|[^\S ])/).map((part, at) =>
      at % 2 === 0 ? (
        part
      ) : (
        <span key={at} class="spaces">
          {part}
        </span>
      ),
    )}
  </>
);

export function Card({
  title,
  actions,
  children,
}: {
  readonly title: string;
  readonly actions?: ComponentChildren;
  readonly children: ComponentChildren;
}) {
  const id = useId();
  return (
    <section aria-labelledby={id}>
      <div class="title">
        <h3 id={id}>{title}</h3>
        {actions}
      </div>
      {children}
    </section>
  );
}

export const Facts = ({ facts }: { readonly facts: Readonly<Record<string, ComponentChildren>> }) => (
  <dl class="facts">
    {Object.entries(facts).map(([name, value]) => (
      <div key={name}>
        <dt>{name}</dt>
        <dd>{value}</dd>
      </div>
    ))}
  </dl>
);

/** Stays focusable while disabled, so that the keyboard focus is not lost. */
export function Button(props: {
  readonly onClick: () => void;
  readonly isDisabled?: boolean;
  readonly kind?: string;
  readonly label?: string;
  readonly children: ComponentChildren;
}) {
  const { onClick, isDisabled = false, kind, label, children } = props;
  return (
    <button
      type="button"
      class={kind}
      aria-label={label}
      aria-disabled={isDisabled}
      onClick={() => isDisabled || onClick()}
    >
      {children}
    </button>
  );
}

const DEBOUNCE_MS = 250;

/** A text field for a parameter of the URL. It returns to the first page of results. */
export function Filter({
  label,
  name,
  value,
}: {
  readonly label: string;
  readonly name: string;
  readonly value: string;
}) {
  const [typed, setTyped] = useState<string | null>(null);
  useEffect(() => {
    if (typed === null) return;
    const timer = setTimeout(() => {
      go(linkTo({ [name]: typed, after: null, skip: null }), { replace: true });
      setTyped(null);
    }, DEBOUNCE_MS);
    return () => clearTimeout(timer);
  }, [typed]);
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      autocapitalize="off"
      spellcheck={false}
      value={typed ?? value}
      onInput={(event) => setTyped(event.currentTarget.value)}
    />
  );
}

export const wholeNumber = (text: string | null): number =>
  /^\d{1,15}$/.test(text ?? '') ? Number(text) : 0;

/** Pages by the URL parameter `skip`. */
export function Pager({
  skip,
  size,
  total,
}: {
  readonly skip: number;
  readonly size: number;
  readonly total: number;
}) {
  const last = Math.min(total, skip + size);
  return (
    <div class="pager">
      <span>
        {skip < last ? `${formatCount(skip + 1)}–${formatCount(last)} of ${formatCount(total)}` : ''}
      </span>
      <Button isDisabled={skip === 0} onClick={() => go(linkTo({ skip: Math.max(0, skip - size) }))}>
        Previous
      </Button>
      <Button isDisabled={last === total} onClick={() => go(linkTo({ skip: last }))}>
        Next
      </Button>
    </div>
  );
}

export interface ConfirmProps {
  readonly title: string;
  readonly action: string;
  readonly run: () => Promise<unknown>;
  readonly onClose: () => void;
  readonly children: ComponentChildren;
}

/** A modal confirmation of a destructive action. It stays open to show an error. */
export function Confirm({ title, action, run, onClose, children }: ConfirmProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [isBusy, setBusy] = useState(false);
  const [error, setError] = useState<string | null>(null);
  useEffect(() => dialog.current?.showModal(), []);
  const close = (): void => dialog.current?.close();
  const confirm = (): void => {
    setBusy(true);
    run()
      .then(close, (failure: Error) => setError(failure.message))
      .finally(() => setBusy(false));
  };
  return (
    <dialog class="confirm" ref={dialog} aria-label={title} onClose={onClose}>
      <h2>{title}</h2>
      <p>{children}</p>
      <div class="actions">
        <Button onClick={close}>Cancel</Button>
        <Button kind="danger" isDisabled={isBusy} onClick={confirm}>
          {action}
        </Button>
      </div>
      <Problem text={error} />
    </dialog>
  );
}

/** The panel about a selected item. It takes the keyboard focus, and returns it when it closes. */
export function Detail({
  title,
  closeUrl,
  children,
}: {
  readonly title: string;
  readonly closeUrl: string;
  readonly children: ComponentChildren;
}) {
  const heading = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    const opener = document.activeElement as HTMLElement | null;
    // An editor in the panel may already have taken the focus.
    if (!heading.current?.closest('section')?.contains(opener)) heading.current?.focus();
    return () => opener?.focus({ preventScroll: true });
  }, []);
  return (
    <section class="detail" aria-labelledby="detail-title">
      <div class="title">
        <h3 id="detail-title" class="literal" tabIndex={-1} ref={heading}>
          <Spaced text={title} />
        </h3>
        <Button onClick={() => go(closeUrl)}>Close</Button>
      </div>
      {children}
    </section>
  );
}
