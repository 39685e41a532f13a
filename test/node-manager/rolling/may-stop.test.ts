// What keeps a rolling reboot or upgrade from stopping a node.

import test from 'ava';
import { mayStop } from '#node-manager/rolling/may-stop.ts';
import { type Ailment, IDS, statusWith } from '../../support/fake-status.ts';

const AILMENTS: readonly (readonly [Ailment, string])[] = [
  ['down', 'does not respond'],
  ['cut off', 'is cut off from the leader'],
  ['learner', 'is still a learner'],
  [{ stopping: 1 }, 'is shutting down'],
  [{ disk_stalled_ms: 1_001 }, 'has a stalled disk'],
  [{ disk_read_only: 1 }, 'has a read-only disk'],
  [{ disk_space_state: 2 }, 'has a full disk'],
  [{ applied_index: 3_999 }, 'has not caught up'],
];

for (const [ailment, text] of AILMENTS)
  test(`a node that ${text} may stop, and no other`, (t) => {
    const status = statusWith('pi1', { pi3: ailment });
    t.deepEqual(mayStop(status, IDS, 'pi3'), { leader: 'pi1', unhealthy: ['pi3'], obstacles: [] });
    for (const target of ['pi2', null]) t.deepEqual(mayStop(status, IDS, target).obstacles, [`pi3 ${text}.`]);
  });

test('a node that is slow, nearly full or a little behind is no obstacle, because it still commits', (t) => {
  const pi3 = { disk_stalled_ms: 1_000, disk_space_state: 1, applied_index: 4_000, not_serving: 1 };
  t.deepEqual(mayStop(statusWith('pi1', { pi3 }), IDS, 'pi2').obstacles, []);
});

test('with two unhealthy nodes, neither may stop', (t) => {
  const status = statusWith('pi1', { pi2: { disk_read_only: 1 }, pi3: 'down' });
  t.deepEqual(mayStop(status, IDS, 'pi2').obstacles, ['pi3 does not respond.']);
  t.deepEqual(mayStop(status, IDS, 'pi3').obstacles, ['pi2 has a read-only disk.']);
});

test('no node may stop without a leader that commits, or without the members of the inventory', (t) => {
  t.deepEqual(mayStop(statusWith(null), IDS, 'pi1').obstacles, ['pi2 has no leader.', 'pi3 has no leader.']);
  t.like(mayStop(statusWith('pi1', { pi1: 'down' }), IDS, 'pi1'), { leader: null, unhealthy: IDS });
  t.deepEqual(mayStop(statusWith('pi1', { pi1: { write_stall_ms: 2_000 } }), IDS, 'pi2').obstacles, [
    'pi1 leads, but cannot commit writes.',
  ]);
  t.deepEqual(mayStop(statusWith('pi1'), ['pi1', 'pi2', 'pi4'], 'pi4').obstacles, [
    'pi4 is not a member until site.yml has run.',
    'pi3 is a member, but is not in the inventory.',
  ]);
});
