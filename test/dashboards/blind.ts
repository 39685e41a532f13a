// The blind test with seeds of your choice: as root, `node test/dashboards/blind.ts [--jobs N] [--pictures FOLDER] SEED…`
// runs their situations, N at a time, and prints a line for each. Most take about 100 s. An incident's name selects that
// incident. The pictures show the first screen at the end of the trouble, and after the recovery.

import { parseArgs } from 'node:util';
import { Scope } from '../support/processes.ts';
import { INCIDENTS, type IncidentName } from './blind-incidents.ts';
import { runSituation, VARIABLES } from './blind-run.ts';
import { drawSituation, type Situation } from './blind-situations.ts';
import { committedDashboard, drawn, firstScreen, screenshots } from './pictures.ts';

const { values, positionals } = parseArgs({
  options: { pictures: { type: 'string' }, jobs: { type: 'string', default: '1' } },
  allowPositionals: true,
});
const dashboard = firstScreen(committedDashboard('cluster'));
const pages = new Map<string, string>();

function situationOf(seed: string): Situation {
  if (seed in INCIDENTS) return { incident: seed as IncidentName, nodeIndex: 0 };
  if (!/^\d+$/.test(seed)) throw new Error(`give a number or one of: ${Object.keys(INCIDENTS).join('; ')}`);
  return drawSituation(Number(seed));
}

async function run(seed: string): Promise<void> {
  const scope = new Scope();
  try {
    const { mistakes, report, prometheus, window, endedAt } = await runSituation(scope, situationOf(seed));
    console.log(`${seed}: ${mistakes.length === 0 ? 'ok' : `FAILED (${mistakes.join('; ')})`}; ${report}`);
    if (mistakes.length > 0) process.exitCode = 1;
    for (const [name, to] of Object.entries(
      values.pictures ? { during: endedAt - 1, after: window.to } : {},
    )) {
      const shown = { dashboard, variables: () => VARIABLES, window: { ...window, to } };
      pages.set(`${seed}-${name}`, (await drawn(prometheus, shown)).html);
    }
  } catch (error) {
    console.log(`${seed}: FAILED to run (${(error as Error).message})`);
    process.exitCode = 1;
  } finally {
    await scope.close();
  }
}

const pending = positionals.values();
await Promise.all(
  Array.from({ length: Number(values.jobs) }, async () => {
    for (const seed of pending) await run(seed);
  }),
);
if (values.pictures) await screenshots(pages, values.pictures);
