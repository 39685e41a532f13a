// The lecture view: what the last row of a lecture hall must be able to read, over the whole window. Its sizes are
// in style/lecture.css. The address says whether it is on, so that a link can open it.

import { byId, isShortcut, setAttributes, setText } from '../shared/dom.ts';
import type { Stage } from './cluster-diagram.ts';

const WORD = 'lecture';
const KEY = 'l';
/** The size of the words in the picture, in its own units. In the lecture view the style sets how large that becomes. */
const TEXT_PIXELS = 12;

/** The other words behind the `#` stay. */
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
  /** How large the picture of the cluster is drawn. */
  stage(): Stage;
}

/** `onChange` is called when the view was switched, and the page has its new sizes. */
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
