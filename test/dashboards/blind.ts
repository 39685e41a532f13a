// The blind test with seeds of your choice: as root, `node test/dashboards/blind.ts [--pictures FOLDER] SEED…` runs their
// situations one after the other, about 100 s each, and prints a line for each. The pictures show the first screen at
// the end of the faults, and after the recovery.

import { parseArgs } from 'node:util';
import { Scope } from '../support/processes.ts';
import { mistakes, summary } from './blind-judge.ts';
import { runSituation, VARIABLES } from './blind-run.ts';
import { drawSituation } from './blind-situations.ts';
import { committedDashboard, drawn, firstScreen, screenshots } from './pictures.ts';

const { values, positionals } = parseArgs({
  options: { pictures: { type: 'string' } },
  allowPositionals: true,
});
const dashboard = firstScreen(committedDashboard('cluster'));
const pages = new Map<string, string>();
for (const seed of positionals) {
  const scope = new Scope();
  try {
    const situation = drawSituation(Number(seed));
    const { observed, leader, prometheus, window, endedAt } = await runSituation(scope, situation);
    const found = mistakes(observed);
    const cluster = `${situation.size} nodes, ${situation.isBusy ? 'busy' : 'idle'}, ${leader} leads`;
    const verdict = found.length === 0 ? 'ok' : `FAILED (${found.join('; ')})`;
    console.log(`${seed}: ${verdict}; ${cluster}; ${JSON.stringify(observed.faults)}; ${summary(observed)}`);
    if (found.length > 0) process.exitCode = 1;
    for (const [name, to] of Object.entries(
      values.pictures ? { during: endedAt - 1, after: window.to } : {},
    )) {
      const shown = { dashboard, variables: () => VARIABLES, window: { ...window, to } };
      pages.set(`${seed}-${name}`, (await drawn(prometheus, shown)).html);
    }
  } finally {
    await scope.close();
  }
}
if (values.pictures) await screenshots(pages, values.pictures);
