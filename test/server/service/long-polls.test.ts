import test from 'ava';
import { type LongPoll, LongPolls } from '#core/server/service/reads/long-polls.ts';
import type { Effects } from '#core/state-machine/commands.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function watching(prefixes: readonly string[]) {
  const clock = new ManualClock();
  const resumed: LongPoll[] = [];
  const polls = new LongPolls(clock, { revision: 9, resume: (poll) => void resumed.push(poll) });
  for (const [request, prefix] of prefixes.entries()) {
    const caller = { remote: { boot: '1', keyClass: 'client', address: '' }, request, attempt: 1 } as const;
    polls.park({ caller, respond: () => {}, body: { type: 'kv-changes', prefix, since: 0, waitMs: 1_000 } });
  }
  const change = (key: string) =>
    polls.applied({ changedLogs: [], kvChanges: [{ key, revision: 5 }] } as unknown as Effects);
  return { clock, polls, resumed, change };
}

test('LongPolls: a change resumes exactly the watches of its prefixes, and the others time out at the current revision', (t) => {
  const { clock, polls, resumed, change } = watching(['', 'a/', 'a/b', 'a/bc', 'b/']);
  const seen = () => resumed.map(({ body }) => body.type === 'kv-changes' && `${body.prefix} ${body.since}`);
  change('a/b');
  clock.settle();
  t.deepEqual(seen(), [' 4', 'a/ 4', 'a/b 4']);
  clock.advance(1_000);
  t.deepEqual(seen().slice(3), ['a/bc 9', 'b/ 9']);
  t.is(polls.size, 0);
});

test('LongPolls: other work runs while thousands of watchers of one key are resumed', (t) => {
  const { clock, resumed, change } = watching(Array(5_000).fill('key'));
  change('key');
  let resumedBefore = 0;
  clock.soon(() => (resumedBefore = resumed.length));
  clock.settle();
  t.true(resumedBefore > 0 && resumedBefore < 500);
  t.is(resumed.length, 5_000);
});
