/**
 * Renders a run as a self-contained HTML page without scripts. It shows the verdict, a timeline (leaders, faults and
 * latency), a table of the faults, and any conflicting operations. It supports light and dark mode.
 */

import { BACKEND_NAMES } from '../../agent/faults/describe.ts';
import { humanDuration } from '../../host/parsing/durations.ts';
import { DRAWING_STYLE, escaped, figure } from '../../sim/index.ts';
import { reportTimeline } from './report-timeline.ts';
import type { Result } from './result.ts';
import {
  describeLeftOut,
  describeLongestStall,
  describeOperations,
  explainVerdict,
  verdictLabel,
} from './summary.ts';

const VERDICT_CLASSES = { PASSED: 'linearizable', FAILED: 'not-linearizable', UNKNOWN: 'unknown' } as const;

export function report(result: Result): string {
  const { scenario, seed, verdict, problems, eventLog } = result;
  const label = verdictLabel(result);
  const explanations = [...problems, ...verdict.why];
  const facts = [describeOperations(result), describeLongestStall(result), describeLeftOut(result)];
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${scenario.name}: ${label.toLowerCase()}</title>
<style>${DRAWING_STYLE}${STYLE}</style>
</head>
<body>
<main>
<header>
<p class="verdict ${VERDICT_CLASSES[label]}">${label}</p>
<h1>${scenario.name}</h1>
<p class="lead">${escaped(scenario.summary)}.</p>
</header>
<p>${escaped(explainVerdict(result))}</p>
${explanations.length === 0 ? '' : `<section class="why">${explanations.map((item) => `<p>${escaped(item)}</p>`).join('\n')}</section>`}
${verdict.finding === null ? '' : `<h2>Conflicting operations</h2>\n${figure(verdict.finding)}`}
<h2>The run</h2>
<p>${escaped(facts.filter((fact) => fact !== null).join(' '))}</p>
<figure><div class="scroll">${reportTimeline(result)}</div>
<figcaption>Each row is a server: <span class="key leads"></span> leader, <span class="key silent"></span> unresponsive,
<span class="key fault"></span> a fault, numbered as in the table${verdict.finding === null ? '' : ', ✗ the violation'}. The plot shows request latency
(excluding lock waits): the line is the median, dots are the maximum, and <span class="key doubt"></span> marks an unknown
outcome. Each operation is plotted at its start time.</figcaption></figure>
${faultTable(result)}
<details><summary>Event log (${eventLog.entries.length} lines)</summary>
<div class="scroll"><table class="told"><tbody>
${eventLog.entries.map(({ atMs, text }) => `<tr><td class="number">${seconds(atMs)}</td><td>${escaped(text)}</td></tr>`).join('\n')}
</tbody></table></div></details>
<p class="about">To repeat this run: <code>bramble chaos ${scenario.name} --seed ${seed}</code></p>
</main>
</body>
</html>
`;
}

function faultTable({ eventLog }: Result): string {
  if (eventLog.faults.length === 0) return '';
  const rows = eventLog.faults.map(({ what, hand: backend, fromMs, toMs, stillMs }, index) => {
    const duration = toMs === null ? '' : humanDuration(toMs - fromMs);
    const stall = stillMs === null ? '' : humanDuration(stillMs);
    const injectedBy = backend === 'client' ? 'the client itself' : BACKEND_NAMES[backend];
    return (
      `<tr><td class="number">${index + 1}</td><td class="number">${seconds(fromMs)}</td><td>${escaped(what)}</td>` +
      `<td class="number">${duration}</td><td>${injectedBy}</td><td class="number">${stall}</td></tr>`
    );
  });
  return `<div class="scroll"><table class="faults"><thead><tr><th></th><th class="number">at</th><th>fault</th><th class="number">lasted</th><th>injected by</th><th class="number">write stall</th></tr></thead>
<tbody>${rows.join('\n')}</tbody></table></div>`;
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}

const STYLE = `
h2{font-size:16px;margin:30px 0 4px}.lead{color:var(--soft);margin:4px 0 14px}
.run text{font:12px system-ui,sans-serif}.run .id{font-weight:600;font-size:13px}.run .soft{fill:var(--soft);font-size:11px}
.run .rail{stroke:var(--line)}.run .leads{fill:var(--good)}.run .silent{fill:var(--soft);opacity:.45}
.run .fault rect{fill:var(--bad);opacity:.85}.run .fault text{fill:var(--bad);font-size:11px;font-weight:600}
.run .median{fill:none;stroke:var(--bar);stroke-width:1.5}.run .slowest{fill:var(--bar);opacity:.45}.run .doubt{stroke:var(--bad);stroke-width:1.5}
.key{display:inline-block;width:14px;height:8px;border-radius:2px;margin:0 2px}
.key.leads{background:var(--good)}.key.silent{background:var(--soft);opacity:.45}.key.fault{background:var(--bad)}
.key.doubt{width:3px;height:12px;background:var(--bad);vertical-align:-2px}
.run .broken line{stroke:var(--bad);stroke-width:1.5}.run .broken text{fill:var(--bad);font-size:15px;font-weight:700}
table.told{min-width:0}table.faults th{white-space:nowrap}table.faults td,table.told td{font-family:inherit;width:auto;white-space:normal}
table.faults td.number,table.told td.number,table.faults td:nth-child(5){width:1px;white-space:nowrap}
details{margin-top:24px}summary{cursor:pointer;color:var(--soft)}code{font:13px ui-monospace,Menlo,Consolas,monospace}
`;
