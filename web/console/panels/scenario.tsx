// Shows the progress of the lab's workload or of a chaos scenario, and the checker's verdict.

import { render } from 'preact';
import type { ScenarioView } from '../../../agent/api.ts';
import { byId, setText } from '../../shared/dom.ts';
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

export function drawScenario(frame: Frame): void {
  const host = byId('scenario');
  const { scenario } = frame.view;
  host.hidden = scenario === null;
  if (scenario === null) return;
  const { ok, refused, unknown } = scenario.operations;
  const line = describeStall(scenario, frame);
  host.className = scenario.state;
  const verdict = VERDICTS[scenario.state];
  const message = verdict === undefined ? scenario.text : `${verdict}: ${scenario.text}`;
  setText(byId('verdict'), verdict === undefined ? '' : message);
  render(
    <>
      <strong class={scenario.name === LAB_SCENARIO_NAME ? 'lab' : undefined}>{scenario.name}</strong>
      <span>{message}</span>
      <span class={line.isOngoing ? 'standstill stalled' : 'standstill'}>{line.text}</span>
      <small>{`${formatCount(ok)} operations succeeded, ${formatCount(refused)} refused, ${formatCount(unknown)} unknown`}</small>
    </>,
    host,
  );
}
