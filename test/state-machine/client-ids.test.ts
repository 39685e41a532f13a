import test from 'ava';
import { CLIENT_ID_KEPT_MS, CLIENT_IDS_MAX, LEASES_MAX, SEQUENCE_WINDOW } from '#core/base/limits.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { decodeMachine, encodeMachine } from '#core/wire/snapshot-codec.ts';
import { Driver, nonce } from './kit.ts';

function numbering() {
  const driver = new Driver({ check: false });
  const session = driver.open();
  const issue = (timeMs = 1) => driver.run(session, { type: 'new-client-id', sender: 7 }, [], timeMs);
  const operation = { type: 'batch', fence: null, writes: [{ type: 'kv-add', key: 'n', by: 1 }] } as const;
  const add = (clientId = 0, sequence = 1, timeMs = 1) => {
    const key = { clientId, sequence, sender: 7 };
    const answer = driver.run(session, { type: 'once', key, digest: nonce(1), operation }, [], timeMs);
    return answer?.results?.[0] ?? answer?.reason;
  };
  return { driver, issue, add };
}

test('sequence numbers within the window may arrive in any order; those below it are never executed', (t) => {
  const { driver, issue, add } = numbering();
  const id = issue()?.value;
  const sequences = [SEQUENCE_WINDOW, 1, 1, SEQUENCE_WINDOW + 2, 1, 2, 3, SEQUENCE_WINDOW];
  t.deepEqual(
    sequences.map((sequence) => add(id, sequence)),
    [1, 2, 2, 3, 'sequence-too-old', 'sequence-too-old', 4, 1],
  );
  for (let sequence = 100; sequence < 1_000; sequence++) add(id, sequence);
  t.is(driver.machine.image().clientIds[0]?.responses.length, SEQUENCE_WINDOW);
});

test('a client id expires ten minutes after its last use, and is never issued again', (t) => {
  const { issue, add } = numbering();
  const [used, idle] = [issue()?.value, issue()?.value];
  t.is(add(used, 1, CLIENT_ID_KEPT_MS), 1);
  t.is(add(idle, 1, CLIENT_ID_KEPT_MS + 1), 'client-id-unknown');
  t.is(add(used, 1, 2 * CLIENT_ID_KEPT_MS - 1), 1);
  t.is(add(used, 1, 3 * CLIENT_ID_KEPT_MS), 'client-id-unknown');
  t.true((issue()?.value ?? 0) > (idle ?? 0));
});

test('full tables of client ids and leases refuse the next one, leave sessions free, and survive a snapshot', (t) => {
  const { driver, issue, add } = numbering();
  const first = issue()?.value;
  for (let count = 1; count < CLIENT_IDS_MAX; count++) issue();
  t.is(issue()?.reason, 'too-many-client-ids');
  add(first);
  const lease = (number: number) =>
    driver.apply({
      type: 'open-session',
      nonce: nonce(100 + number),
      profile: 'named-lease',
      hasTable: true,
    });
  for (let count = 0; count < LEASES_MAX; count++) lease(count);
  t.is(lease(LEASES_MAX).openRefused, 'too-many-leases');
  driver.open();
  const bytes = encodeMachine(driver.machine.image());
  const decoded = decodeMachine(bytes);
  if (!decoded.ok) return t.fail();
  const loaded = Machine.fromImage(decoded.value);
  t.is(Buffer.compare(encodeMachine(loaded.image()), bytes), 0);
  t.is(loaded.image().clientIds.at(-1)?.responses.length, 1);
  t.like(Object.fromEntries(loaded.usage.map(({ table, used }) => [table, used])), {
    sessions: 2,
    leases: LEASES_MAX,
    'client-ids': CLIENT_IDS_MAX,
  });
});
