// Where a group goes while one of its dependents cannot run. sim/services has the moves themselves.

import test from 'ava';
import type { Client } from '#core/index.ts';
import { MovingGroup } from '#service-manager/control/moving-group.ts';
import type { Member, Membership } from '#service-manager/life-cycle/membership.ts';
import { Placement } from '#service-manager/life-cycle/placement.ts';
import type { Site } from '#service-manager/life-cycle/resource.ts';

/** The root `db` has the sessions 0, 1 and 2 on the nodes a, b and c. */
const membersWith = (...readyOn: string[]): Member[] =>
  ['a', 'b', 'c'].flatMap((node, session) => [
    { name: 'db', node, session, isReady: true },
    { name: 'web', with: 'db', node, session: 10 + session, isReady: readyOn.includes(node) },
  ]);

test('a move fails for the member that it names if that cannot follow', async (t) => {
  const group = new MovingGroup({} as Client, membersWith(), 'db');
  t.is(await group.findFailedStart({ session: 1 }, 'web'), 'its dependent web is not ready there');
  t.is(await group.findFailedStart({ session: 1 }, 'db'), null);
});

test('a group does not return to its preferred node if it would leave that for a third', (t) => {
  const mayReturn = (members: Member[]): boolean => {
    const membership = { members, services: members } as unknown as Membership;
    return new Placement({ name: 'db', node: 'a' } as Site, { membership, folder: null }).mayTakeFrom(1);
  };
  t.false(mayReturn(membersWith('c')));
  t.true(mayReturn(membersWith('a', 'c')));
  t.true(mayReturn(membersWith()));
});
