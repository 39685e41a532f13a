// The lecture view: a full-window layout that is legible on a projector (style/lecture.css). A URL fragment parameter
// enables it, so that a link can open it.

import { byId, isShortcut, setAttributes, setText } from '../shared/dom.ts';
import type { Viewport } from './diagram/cluster-diagram.ts';

const URL_PARAMETER = 'lecture';
const SHORTCUT_KEY = 'l';
/** The diagram's font size in SVG units. The stylesheet determines its size on screen. */
const TEXT_PIXELS = 12;
/** From this width the timeline must fit below the diagram. Must match style/frame.css. */
const WIDE_PIXELS_MIN = 1_180;

/** Preserves the other fragment parameters. */
function withParameter(hash: string, isOn: boolean): string {
  const otherParameters = hash
    .replace(/^#/, '')
    .split('&')
    .filter((parameter) => parameter !== URL_PARAMETER && parameter !== '');
  return [...otherParameters, ...(isOn ? [URL_PARAMETER] : [])].join('&');
}

const isRequested = (): boolean =>
  location.pathname === '/' && location.hash.replace(/^#/, '').split('&').includes(URL_PARAMETER);

export interface Lecture {
  isOn(): boolean;
  viewport(): Viewport;
}

/** `onChange` is called after the view has switched and the new layout applies. */
export function createLecture(onChange: () => void): Lecture {
  const button = byId<HTMLButtonElement>('lecture-view');
  let isOn = false;
  const show = (): void => {
    if (isOn === isRequested()) return;
    isOn = !isOn;
    document.body.classList.toggle(URL_PARAMETER, isOn);
    setText(button, isOn ? 'Leave (L)' : 'Lecture view');
    setAttributes(button, { 'aria-pressed': String(isOn) });
    onChange();
  };
  const toggle = (): void => {
    const hash = withParameter(location.hash, !isOn);
    history.replaceState(null, '', `${location.pathname}${location.search}${hash === '' ? '' : `#${hash}`}`);
    show();
  };
  button.addEventListener('click', toggle);
  addEventListener('popstate', show);
  addEventListener('hashchange', show);
  document.addEventListener('keydown', (event) => {
    if (isShortcut(event, SHORTCUT_KEY)) toggle();
  });
  show();
  return {
    isOn: () => isOn,
    viewport() {
      if (!isOn && innerWidth < WIDE_PIXELS_MIN) return { zoom: 1, fillsHeight: false };
      if (!isOn)
        return {
          zoom: 1,
          fillsHeight: false,
          compactHeight: Math.max(300, Math.min(innerHeight - 500, 420)),
        };
      return {
        zoom: Number.parseFloat(getComputedStyle(byId('ring')).fontSize) / TEXT_PIXELS,
        fillsHeight: true,
      };
    },
  };
}
