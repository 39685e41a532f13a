// What keeps a rolling reboot or upgrade from stopping a node.

import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { temporaryFolder } from '../support/processes.ts';
import { type Ailment, IDS, pathWithStatus, statusWith } from './fake-status.ts';

function obstacles(t: ExecutionContext, status: object | null, target: string, ids = IDS): string[] {
  const script = join(ROOT, 'ansible/roles/bramble/files/obstacles.py');
  const env = { PATH: pathWithStatus(temporaryFolder(t), status, 1) };
  const result = spawnSync('python3', [script, JSON.stringify({ ids, target })], { env, encoding: 'utf8' });
  const found = JSON.parse(result.stdout).obstacles;
  t.is(result.status, found.length === 0 ? 0 : 1);
  return found;
}

const AILMENTS: readonly (readonly [Ailment, string])[] = [
  ['down', 'does not respond'],
  ['cut off', 'is cut off from the leader'],
  ['learner', 'is still a learner'],
  [{ disk_stalled_ms: 20_000 }, 'has a stalled disk'],
  [{ disk_read_only: 1 }, 'has a read-only disk'],
  [{ disk_space_state: 2 }, 'has a full disk'],
  [{ applied_index: 10 }, 'has not caught up'],
];

for (const [ailment, text] of AILMENTS)
  test(`a node that ${text} may stop, and no other`, (t) => {
    const status = statusWith('pi1', { pi3: ailment });
    t.deepEqual(obstacles(t, status, 'pi3'), []);
    t.deepEqual(obstacles(t, status, 'pi2'), [`pi3 ${text}.`]);
  });

test('a disk that is slow or nearly full is no obstacle, because its node still commits', (t) => {
  t.deepEqual(
    obstacles(t, statusWith('pi1', { pi3: { disk_stalled_ms: 400, disk_space_state: 1 } }), 'pi2'),
    [],
  );
});

test('no node may stop without a leader, a response, or the members of the inventory', (t) => {
  t.deepEqual(obstacles(t, statusWith(null), 'pi1'), ['pi2 has no leader.', 'pi3 has no leader.']);
  t.deepEqual(obstacles(t, null, 'pi1'), ['Cannot query the cluster: no response']);
  t.deepEqual(obstacles(t, statusWith('pi1'), 'pi4', ['pi1', 'pi2', 'pi4']), [
    'pi4 is not a member until site.yml has run.',
    'pi3 is a member, but is not in the inventory.',
  ]);
});
