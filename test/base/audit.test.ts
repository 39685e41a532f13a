import test from 'ava';
import { AuditLog, keyDeletion } from '#core/base/audit.ts';
import { createLogger } from '#core/node/logger.ts';

function newAudit() {
  const lines: string[] = [];
  const clock = { nowMs: 0, now: () => clock.nowMs };
  const audit = new AuditLog(createLogger({ node: 'n1', write: (line) => lines.push(line) }), clock);
  return { audit, lines, clock };
}

const REFUSED = { type: 'refused', reason: 'token-unknown', route: 'GET /v1/kv', detail: '' } as const;

test('a flood is cut off for a minute, and hides neither another client nor another action', (t) => {
  const { audit, lines, clock } = newAudit();
  const flood = (address: (count: number) => string): number => {
    for (let count = 0; count < 1_000; count++)
      audit.record(REFUSED, { client: null, address: address(count) });
    t.regex(lines.at(-1) as string, /further such lines/);
    return lines.splice(0).length;
  };
  t.is(
    flood(() => 'one'),
    11,
  );
  t.is(flood(String), 51);
  audit.record({ type: 'delete-log', log: 'orders' }, { client: null, address: 'one' });
  t.is(lines.splice(0).length, 1);
  clock.nowMs = 60_000;
  t.is(
    flood(() => 'one'),
    11,
  );
});

test('names with control characters stay within one short line', (t) => {
  const { audit, lines } = newAudit();
  const client = 'a\n{"audit":"forged"}\x1b[2J\u009b\u202e';
  audit.record({ ...REFUSED, detail: 'x'.repeat(20_000) }, { client, address: 'one', forwardedFor: '\r' });
  const [line = ''] = lines;
  t.regex(line, /^[ -~]{1,1000}\n$/);
  t.like(JSON.parse(line), { audit: 'refused', client });
});

test('keyDeletion: names the common prefix', (t) => {
  t.like(keyDeletion(['app/a', 'app/b/c', 'app/b']), { prefix: 'app/', keys: 3 });
  t.like(keyDeletion(['a', 'b']), { prefix: '', keys: 2 });
});
