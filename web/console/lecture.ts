// The lecture view: a full-window layout that is legible on a projector (style/lecture.css). A URL fragment parameter
// enables it, so that a link can open it.

import { byId, isShortcut, setAttributes, setText } from '../shared/dom.ts';
import type { Stage } from './cluster-diagram.ts';

const WORD = 'lecture';
const KEY = 'l';
/** The diagram's font size in SVG units. The stylesheet determines its size on screen. */
const TEXT_PIXELS = 12;

/** Preserves the other fragment parameters. */
function withWord(hash: string, isOn: boolean): string {
  const others = hash
    .replace(/^#/, '')
    .split('&')
    .filter((word) => word !== WORD && word !== '');
  return [...others, ...(isOn ? [WORD] : [])].join('&');
}

const isAsked = (): boolean => location.hash.replace(/^#/, '').split('&').includes(WORD);

export interface Lecture {
  isOn(): boolean;
  stage(): Stage;
}

/** `onChange` is called after the view has switched and the new layout applies. */
export function createLecture(onChange: () => void): Lecture {
  const button = byId<HTMLButtonElement>('lecture-view');
  let isOn = false;
  const show = (): void => {
    if (isOn === isAsked()) return;
    isOn = !isOn;
    document.body.classList.toggle(WORD, isOn);
    setText(button, isOn ? 'Leave (L)' : 'Lecture view');
    setAttributes(button, { 'aria-pressed': String(isOn) });
    onChange();
  };
  const turn = (): void => {
    const hash = withWord(location.hash, !isOn);
    history.replaceState(null, '', `${location.pathname}${location.search}${hash === '' ? '' : `#${hash}`}`);
    show();
  };
  button.addEventListener('click', turn);
  addEventListener('hashchange', show);
  document.addEventListener('keydown', (event) => {
    if (isShortcut(event, KEY)) turn();
  });
  show();
  return {
    isOn: () => isOn,
    stage() {
      if (!isOn) return { zoom: 1, fills: false };
      return { zoom: Number.parseFloat(getComputedStyle(byId('ring')).fontSize) / TEXT_PIXELS, fills: true };
    },
  };
}
