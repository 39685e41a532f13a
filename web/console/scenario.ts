// Shows the progress of the lab's workload or of a chaos scenario, and the checker's verdict.

import type { ScenarioView } from '../../agent/api.ts';
import { byId, html, setAttributes, setText } from '../shared/dom.ts';
import { count, span } from './format.ts';

/** The lab's own clients report under this name. */
const LAB = 'lab';

/** Verdict prefixes, so that the result does not depend on colour alone. */
const VERDICTS: Partial<Record<ScenarioView['state'], string>> = {
  passed: 'Passed',
  failed: 'Failed',
  unknown: 'Inconclusive',
};

export function createScenario(): (shown: ScenarioView | null) => void {
  const host = byId('scenario');
  const [name, text, figures] = [html('strong'), html('span'), html('small')] as const;
  const standstill = html('span', { class: 'standstill' });
  host.append(name, text, standstill, figures);
  // The counters change every second, so a screen reader announces only the verdict.
  const spoken = html('p', { class: 'spoken', role: 'status' });
  host.after(spoken);
  return (shown) => {
    host.hidden = shown === null;
    if (shown === null) return;
    const { ok, refused, unknown } = shown.operations;
    const stillMs = shown.recoveredAfterMs;
    setText(standstill, stillMs === null ? '' : `At the last fault, writes stalled for ${span(stillMs)}.`);
    setAttributes(host, { class: shown.state });
    setText(name, shown.name);
    name.classList.toggle('lab', shown.name === LAB);
    const verdict = VERDICTS[shown.state];
    const words = verdict === undefined ? shown.text : `${verdict}: ${shown.text}`;
    setText(text, words);
    setText(spoken, verdict === undefined ? '' : words);
    setText(
      figures,
      `${count(ok)} operations succeeded, ${count(refused)} refused, ${count(unknown)} unknown`,
    );
  };
}
