// Lists the active faults with their effect and remaining time, and offers buttons to heal one or all of them.

import type { FaultView } from '../../agent/api.ts';
import { faultWords, HANDS, idleWords } from '../../agent/faults/describe.ts';
import { folded } from '../../agent/faults/plan/sides.ts';
import { byId, html, keyedList, setAttributes, setText } from '../shared/dom.ts';
import { count, countdown, longSpan, unbroken } from './format.ts';
import type { Frame } from './frame.ts';

/** `onHeal` receives the fault to heal, or null for all faults. */
export function createStanding(onHeal: (fault: FaultView | null) => void): (frame: Frame) => void {
  const list = byId('active-faults');
  const title = byId('active-faults-title');
  const healAll = byId('heal-all');
  healAll.addEventListener('click', () => onHeal(null));
  const nothing = html('p', { class: 'note' }, 'No active faults.');
  list.after(nothing);
  let passedMs = 0;
  // The agent reports only the remaining time, so the first value seen serves as the fault's total duration.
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
      setText(left!, leftMs < -1_000 ? `${longSpan(-leftMs)} overdue` : countdown(leftMs));
      const hit = fault.packets === null ? '' : ` · ${count(fault.packets)} datagrams affected`;
      setText(how!, `via ${HANDS[fault.hand]}${hit}${idleWords(fault)}`);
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
    // The focused button was removed with its fault, so move the keyboard focus to a neighbour.
    if (!isHere || (focused!.isConnected && !healAll.hidden) || list.contains(focused)) return;
    const next = list.querySelectorAll('button')[Math.max(0, Math.min(place, faults.length - 1))];
    (next ?? title).focus();
  };
}
