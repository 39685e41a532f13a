// Shows the fault form as an overlay on a phone and in the lecture view, where it does not fit beside the diagram. It
// opens when the user selects a server or link, and leaves the diagram and headline visible.

import { byId } from '../../shared/dom.ts';

export interface Sheet {
  /** `opener` regains keyboard focus when the sheet closes. */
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
    open(openedBy) {
      opener = openedBy;
      body.classList.add('choosing');
      // In the wide layout the form is always visible.
      if (!isShown()) return body.classList.remove('choosing');
      // Scroll to the top, so that the diagram stays visible above the sheet.
      scrollTo({ top: 0 });
      sheet.scrollTop = 0;
      byId('composer').querySelector<HTMLElement>('button[type="submit"]')?.focus({ preventScroll: true });
    },
    close,
  };
}
