// Shows the progress of the lab's workload or of a chaos scenario, and the checker's verdict.

import type { ScenarioView } from '../../../agent/api.ts';
import { byId, html, setAttributes, setText } from '../../shared/dom.ts';
import { formatCount } from '../format.ts';
import type { Frame } from '../frame.ts';
import { describeStall } from './stall-line.ts';

/** The lab's own clients report under this name. */
const LAB_SCENARIO_NAME = 'lab';

/** Verdict prefixes, so that the result does not depend on colour alone. */
const VERDICTS: Partial<Record<ScenarioView['state'], string>> = {
  passed: 'Passed',
  failed: 'Failed',
  unknown: 'Inconclusive',
};

export function createScenario(): (frame: Frame) => void {
  const host = byId('scenario');
  const [name, text, counters] = [html('strong'), html('span'), html('small')] as const;
  const stall = html('span', { class: 'standstill' });
  host.append(name, text, stall, counters);
  // The counters change every second, so a screen reader announces only the verdict.
  const announcement = html('p', { class: 'spoken', role: 'status' });
  host.after(announcement);
  return (frame) => {
    const { scenario } = frame.view;
    host.hidden = scenario === null;
    if (scenario === null) return;
    const { ok, refused, unknown } = scenario.operations;
    const line = describeStall(scenario, frame);
    setText(stall, line.text);
    stall.classList.toggle('stalled', line.isOngoing);
    setAttributes(host, { class: scenario.state });
    setText(name, scenario.name);
    name.classList.toggle('lab', scenario.name === LAB_SCENARIO_NAME);
    const verdict = VERDICTS[scenario.state];
    const message = verdict === undefined ? scenario.text : `${verdict}: ${scenario.text}`;
    setText(text, message);
    setAttributes(text, { title: message });
    setText(announcement, verdict === undefined ? '' : message);
    setText(
      counters,
      `${formatCount(ok)} operations succeeded, ${formatCount(refused)} refused, ${formatCount(unknown)} unknown`,
    );
  };
}
