// Lists the active faults with their effect and remaining time, and offers buttons to heal one or all of them.

import { render } from 'preact';
import { useState } from 'preact/hooks';
import type { FaultView } from '../../../agent/api.ts';
import { requestedFaults } from '../../../agent/faults/as-requested.ts';
import { BACKEND_NAMES, describeFault, describeIdle } from '../../../agent/faults/describe.ts';
import { byId, setAttributes } from '../../shared/dom.ts';
import { countdown, formatCoarseDuration, formatCount, protectUnits } from '../format.ts';
import type { Frame } from '../frame.ts';

function ActiveFault(props: { readonly fault: FaultView; readonly elapsedMs: number; onHeal(): void }) {
  const { fault, elapsedMs, onHeal } = props;
  const remainingMs = fault.expiresInMs - elapsedMs;
  // The agent reports only the remaining time, so the first value seen serves as the fault's total duration.
  const [totalMs] = useState(Math.max(1, remainingMs));
  const affected = fault.packets === null ? '' : ` · ${formatCount(fault.packets)} datagrams affected`;
  return (
    <li>
      <strong>{protectUnits(describeFault(fault))}</strong>
      <span class="left">
        {remainingMs < -1_000 ? `${formatCoarseDuration(-remainingMs)} overdue` : countdown(remainingMs)}
      </span>
      <button type="button" aria-label={`Heal: ${describeFault(fault)}`} onClick={onHeal}>
        Heal
      </button>
      <small>{`via ${BACKEND_NAMES[fault.hand]}${affected}${describeIdle(fault)}`}</small>
      <progress max={1} value={Math.max(0, Math.min(1, remainingMs / totalMs))} aria-hidden="true" />
    </li>
  );
}

/** `onHeal` receives the fault to heal, or null for all faults. */
export function createActiveFaultList(onHeal: (fault: FaultView | null) => void): (frame: Frame) => void {
  const list = byId('active-faults');
  const title = byId('active-faults-title');
  const healAll = byId('heal-all');
  healAll.addEventListener('click', () => list.childElementCount > 0 && onHeal(null));
  return (frame) => {
    const faults = requestedFaults(frame.view);
    const focused = document.activeElement;
    const hadFocus = list.contains(focused);
    const focusedIndex = [...list.children].findIndex((row) => row.contains(focused));
    byId('no-faults').hidden = faults.length > 0;
    const rows = faults.map((fault) => (
      <ActiveFault key={fault.id} fault={fault} elapsedMs={frame.elapsedMs} onHeal={() => onHeal(fault)} />
    ));
    render(rows, list);
    setAttributes(healAll, { 'aria-disabled': String(faults.length === 0) });
    // The focused button was removed with its fault, so move the keyboard focus to a neighbour.
    if (!hadFocus || list.contains(focused)) return;
    const next = list.querySelectorAll('button')[Math.max(0, Math.min(focusedIndex, faults.length - 1))];
    (next ?? title).focus();
  };
}
