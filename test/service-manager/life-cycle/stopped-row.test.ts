import test from 'ava';
import { NO_RECIPES } from '#service-manager/status/facts.ts';
import { serviceRows } from '#service-manager/status/rows.ts';

test('a service that was disabled everywhere reports its newer files, and no missing holder', (t) => {
  const newerFiles = [{ node: 'pi2', path: '/srv/notes/.bramble/newer-1', key: null }];
  const lifeCycles = ['vip-192.0.2.7', 'notes'].map((name) => ({
    name,
    candidates: [],
    failures: [],
    newerFiles,
  }));
  const recipes = { ...NO_RECIPES, lifeCycles };
  const rows = serviceRows({ nodes: [], locks: [], recipes, formatSpan: String });
  t.is(rows.length, 2);
  for (const row of rows) {
    t.like(row, { level: 'warning', state: 'newer files' });
    t.regex(row.remedy ?? '', /folder restore \S+ newer-1 on pi2/);
  }
});
