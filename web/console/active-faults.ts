// The faults in force: what each does, how long it still lasts, and buttons that end one or all of them now.

import type { FaultView } from '../../agent/api.ts';
import { faultWords, HANDS, idleWords } from '../../agent/faults/describe.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { byId, html, keyedList, setAttributes, setText } from '../shared/dom.ts';
import { count, countdown, longSpan, unbroken } from './format.ts';
import type { Frame } from './frame.ts';

/** `onHeal` gets the fault that should end; null: all of them. */
export function createStanding(onHeal: (fault: FaultView | null) => void): (frame: Frame) => void {
  const list = byId('standing');
  const title = byId('standing-title');
  const healAll = byId('heal-all');
  healAll.addEventListener('click', () => onHeal(null));
  const nothing = html('p', { class: 'note' }, 'Nothing is broken on purpose.');
  list.after(nothing);
  let passedMs = 0;
  // An agent reports how much time is left, not the whole duration. The first value that the page saw counts as the
  // whole.
  const wholesMs = new WeakMap<Element, number>();
  const show = keyedList<FaultView, HTMLLIElement>(
    list,
    (fault) => fault.id,
    (fault) => {
      const heal = html('button', { type: 'button' }, 'Heal');
      heal.addEventListener('click', () => onHeal(fault));
      setAttributes(heal, { 'aria-label': `Heal: ${faultWords(fault)}` });
      return html(
        'li',
        {},
        html('strong'),
        html('span', { class: 'left' }),
        heal,
        html('small'),
        html('progress'),
      );
    },
    (element, fault) => {
      const [what, left, , how, bar] = element.children as unknown as HTMLElement[];
      const leftMs = fault.expiresInMs - passedMs;
      setText(what!, unbroken(faultWords(fault)));
      setText(left!, leftMs < -1_000 ? `${longSpan(-leftMs)} too long` : countdown(leftMs));
      const hit = fault.packets === null ? '' : ` · ${count(fault.packets)} datagrams met`;
      setText(how!, `by ${HANDS[fault.hand]}${hit}${idleWords(fault)}`);
      const wholeMs = wholesMs.get(element) ?? Math.max(1, leftMs);
      wholesMs.set(element, wholeMs);
      setAttributes(bar!, {
        max: 1,
        value: Math.max(0, Math.min(1, leftMs / wholeMs)),
        'aria-hidden': 'true',
      });
    },
  );
  return (frame) => {
    passedMs = frame.passedMs;
    const faults = folded(frame.view.faults);
    const focused = document.activeElement;
    const isHere = focused === healAll || list.contains(focused);
    const place = [...list.children].findIndex((row) => row.contains(focused));
    nothing.hidden = faults.length > 0;
    show(faults);
    healAll.hidden = faults.length < 2;
    // The keyboard's focus was on a button that is gone with its fault.
    if (!isHere || (focused!.isConnected && !healAll.hidden) || list.contains(focused)) return;
    const next = list.querySelectorAll('button')[Math.max(0, Math.min(place, faults.length - 1))];
    (next ?? title).focus();
  };
}
