// The form that causes faults, where it has no place of its own beside the picture: on a phone and in the lecture
// view. It opens over the page when a person chooses a server or a link, and leaves the picture and the headline in
// sight.

import { byId } from '../shared/dom.ts';

export interface Sheet {
  /** `opener`: what gets the keyboard's focus back. */
  open(opener: Element | null): void;
  close(): void;
}

export function createSheet(): Sheet {
  const { body } = document;
  const sheet = byId('faults');
  let opener: Element | null = null;
  const isShown = (): boolean => getComputedStyle(byId('close')).display !== 'none';
  const close = (): void => {
    if (!body.classList.contains('choosing')) return;
    const hadFocus = sheet.contains(document.activeElement);
    body.classList.remove('choosing');
    if (hadFocus && opener?.isConnected) (opener as HTMLElement | SVGElement).focus();
  };
  byId('close').addEventListener('click', close);
  document.addEventListener('keydown', (event) => {
    if (event.key === 'Escape') close();
  });
  return {
    open(by) {
      opener = by;
      body.classList.add('choosing');
      // Beside the picture the form is always open.
      if (!isShown()) return body.classList.remove('choosing');
      // The picture is at the top, so that it stays in sight above the sheet.
      scrollTo({ top: 0 });
      sheet.scrollTop = 0;
      byId('composer').querySelector<HTMLElement>('button[type="submit"]')?.focus({ preventScroll: true });
    },
    close,
  };
}
