import test from 'ava';
import { RECIPES, SERVICES } from '#service-manager/status/ranking.ts';
import { serviceRows } from '#service-manager/status/rows.ts';
import { publicFacts } from '#service-manager/status/verdicts.ts';
import { SECRET, SITUATIONS, verdictsOf } from './service-situations.ts';

test('the situations have every state that is a warning or a failure', (t) => {
  const lines = [...SERVICES, ...RECIPES].filter(({ level }) => level !== 'ok');
  // An unreadable cluster and a slow start have alerts of their own.
  const listed = lines.map(({ state }) => state).filter((state) => !['unknown', 'starting'].includes(state));
  t.deepEqual(
    listed.filter((state) => !SITUATIONS.some(([name]) => name === state)),
    [],
  );
});

test('the agent repeats each row, and learns no private text', (t) => {
  for (const [state, facts] of SITUATIONS) {
    const rows = serviceRows(facts);
    const { kind, name, level } = rows[0]!;
    t.like(rows, { length: 1, 0: { state } });
    t.like(verdictsOf(facts), { length: 1, 0: { kind, name, level, state } });
    t.false(JSON.stringify(publicFacts(facts.recipes, [])).includes(SECRET));
  }
});
