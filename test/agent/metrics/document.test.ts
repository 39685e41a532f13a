import { readFileSync } from 'node:fs';
import test from 'ava';
import { withMetrics } from '../../../agent/metrics/document.ts';

test('agent/README.md: its table of metrics matches the code', (t) => {
  const readme = readFileSync(new URL('../../../agent/README.md', import.meta.url), 'utf8');
  t.true(withMetrics(readme) === readme, 'run: npx node agent/metrics/document.ts');
});
