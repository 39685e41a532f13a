import test from 'ava';
import { LeaseTable } from '#core/server/service/leases/lease-table.ts';
import type { Grant } from '#core/state-machine/commands.ts';
import type { Machine } from '#core/state-machine/machine.ts';

const GRANT = { session: 1, owner: 1, lock: 'a', mode: 'exclusive', depth: 1 } as const;

/** A leader since time 1,000, which has inherited token 1 with a TTL of 2 s. */
function inherited(): { readonly leases: LeaseTable; readonly grants: Grant[] } {
  const grants: Grant[] = [{ ...GRANT, token: 1, ttlMs: 2_000 }];
  const grant = (token: number): Grant | null => grants.find((one) => one.token === token) ?? null;
  const machine = { tokensIssued: 1, grant, grantsOf: () => grants };
  const leases = new LeaseTable(() => machine as unknown as Machine);
  leases.startAll(1_000);
  return { leases, grants };
}

test('LeaseTable: an inherited lease runs its full TTL from the start of the term, and can be renewed', (t) => {
  const { leases } = inherited();
  t.is(leases.get(1)?.expiresAt, 3_000);
  leases.renew(1, 2_500);
  t.is(leases.get(1)?.expiresAt, 4_500);
  leases.clear();
  t.is(leases.get(1), null);
});

test('LeaseTable: a session lasts at least until its last lease expires', (t) => {
  const { leases, grants } = inherited();
  grants.push({ ...GRANT, token: 2, ttlMs: 60_000 });
  leases.start(grants[1] as Grant, 2_000);
  t.deepEqual(
    [leases.unexpiredUntil(1, 61_999) !== null, leases.unexpiredUntil(1, 62_000) !== null],
    [true, false],
  );
  grants.pop();
  leases.end(2);
  t.deepEqual(
    [leases.unexpiredUntil(1, 2_999) !== null, leases.unexpiredUntil(1, 3_000) !== null],
    [true, false],
  );
});
