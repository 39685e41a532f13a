// Which past events an agent keeps for a page that is opened late.

import test from 'ava';
import { type EventDetails, Timeline } from '../../../agent/cluster/timeline.ts';

test('Timeline: after an hour of refused writes, a new page still gets the event of the first leader', (t) => {
  let nowMs = 0;
  const timeline = new Timeline(() => nowMs);
  const news = (kind: EventDetails['kind'], text: string): EventDetails => ({ kind, node: 'n1', text });
  timeline.add([news('leader', 'n1 leads')]);
  for (nowMs = 0; nowMs < 3_600_000; nowMs += 500) timeline.add([news('append-refused', 'a late write')]);
  timeline.add([news('verdict', 'lab: all is well')]);
  const all = timeline.after(0);
  t.like(all[0], { id: 1, text: 'n1 leads', msAgo: 3_600_000 });
  t.like(all.at(-1), { kind: 'verdict' });
  t.true(all.length < 1_000);
  t.deepEqual(
    all.map(({ id }) => id),
    all.map(({ id }) => id).sort((one, other) => one - other),
  );
  t.is(timeline.after(all.at(-2)!.id).length, 1, 'a client that reconnects gets the missed events');
});
