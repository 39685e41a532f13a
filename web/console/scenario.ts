// What the lab's clients or a scenario do, and the verdict on what they were told.

import type { ScenarioView } from '../../agent/api.ts';
import { byId, html, setAttributes, setText } from '../shared/dom.ts';
import { count, span } from './format.ts';

/** The lab's own clients report under this name. */
const LAB = 'lab';

/** How a verdict begins, so that its meaning does not depend on colour alone. */
const VERDICTS: Partial<Record<ScenarioView['state'], string>> = {
  passed: 'Passed',
  failed: 'Failed',
  unknown: 'Could not tell',
};

export function createScenario(): (shown: ScenarioView | null) => void {
  const host = byId('scenario');
  const [name, text, figures] = [html('strong'), html('span'), html('small')] as const;
  const standstill = html('span', { class: 'standstill' });
  host.append(name, text, standstill, figures);
  // The figures change every second. A screen reader speaks only the verdict.
  const spoken = html('p', { class: 'spoken', role: 'status' });
  host.after(spoken);
  return (shown) => {
    host.hidden = shown === null;
    if (shown === null) return;
    const { ok, refused, unknown } = shown.operations;
    const stillMs = shown.recoveredAfterMs;
    setText(
      standstill,
      stillMs === null ? '' : `At the last fault, writes stood still for ${span(stillMs)}.`,
    );
    setAttributes(host, { class: shown.state });
    setText(name, shown.name);
    name.classList.toggle('lab', shown.name === LAB);
    const verdict = VERDICTS[shown.state];
    const words = verdict === undefined ? shown.text : `${verdict}: ${shown.text}`;
    setText(text, words);
    setText(spoken, verdict === undefined ? '' : words);
    setText(figures, `${count(ok)} operations done, ${count(refused)} refused, ${count(unknown)} unknown`);
  };
}
