// Lists the active faults with their effect and remaining time, and offers buttons to heal one or all of them.

import type { FaultView } from '../../../agent/api.ts';
import { BACKEND_NAMES, describeFault, describeIdle } from '../../../agent/faults/describe.ts';
import { mergeSplits } from '../../../agent/faults/plan/sides.ts';
import { byId, html, keyedList, setAttributes, setText } from '../../shared/dom.ts';
import { countdown, formatCoarseDuration, formatCount, protectUnits } from '../format.ts';
import type { Frame } from '../frame.ts';

/** `onHeal` receives the fault to heal, or null for all faults. */
export function createActiveFaultList(onHeal: (fault: FaultView | null) => void): (frame: Frame) => void {
  const list = byId('active-faults');
  const title = byId('active-faults-title');
  const healAll = byId('heal-all');
  healAll.addEventListener('click', () => list.childElementCount > 0 && onHeal(null));
  const emptyNote = html('p', { class: 'note' }, 'No active faults.');
  list.after(emptyNote);
  let elapsedMs = 0;
  // The agent reports only the remaining time, so the first value seen serves as the fault's total duration.
  const totalsMs = new WeakMap<Element, number>();
  const show = keyedList<FaultView, HTMLLIElement>(
    list,
    (fault) => fault.id,
    (fault) => {
      const heal = html('button', { type: 'button' }, 'Heal');
      heal.addEventListener('click', () => onHeal(fault));
      setAttributes(heal, { 'aria-label': `Heal: ${describeFault(fault)}` });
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
      const [effectCell, remainingCell, , injectorCell, bar] = element.children as unknown as HTMLElement[];
      const remainingMs = fault.expiresInMs - elapsedMs;
      setText(effectCell!, protectUnits(describeFault(fault)));
      setText(
        remainingCell!,
        remainingMs < -1_000 ? `${formatCoarseDuration(-remainingMs)} overdue` : countdown(remainingMs),
      );
      const affected = fault.packets === null ? '' : ` · ${formatCount(fault.packets)} datagrams affected`;
      setText(injectorCell!, `via ${BACKEND_NAMES[fault.hand]}${affected}${describeIdle(fault)}`);
      const totalMs = totalsMs.get(element) ?? Math.max(1, remainingMs);
      totalsMs.set(element, totalMs);
      setAttributes(bar!, {
        max: 1,
        value: Math.max(0, Math.min(1, remainingMs / totalMs)),
        'aria-hidden': 'true',
      });
    },
  );
  return (frame) => {
    elapsedMs = frame.elapsedMs;
    const faults = mergeSplits(frame.view.faults);
    const focused = document.activeElement;
    const hadFocus = list.contains(focused);
    const focusedIndex = [...list.children].findIndex((row) => row.contains(focused));
    emptyNote.hidden = faults.length > 0;
    show(faults);
    setAttributes(healAll, { 'aria-disabled': String(faults.length === 0) });
    // The focused button was removed with its fault, so move the keyboard focus to a neighbour.
    if (!hadFocus || list.contains(focused)) return;
    const next = list.querySelectorAll('button')[Math.max(0, Math.min(focusedIndex, faults.length - 1))];
    (next ?? title).focus();
  };
}
