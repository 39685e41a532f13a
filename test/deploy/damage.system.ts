// Which members the playbooks consider damaged, before a rollback or a reset.

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { pathWithStatus, statusWith } from '../support/fake-status.ts';
import { temporaryFolder } from '../support/processes.ts';

test('damage.py: names the members with a damaged record or file, and none that was repaired or reports nothing', (t) => {
  const damaged = (status: object): unknown => {
    const script = join(ROOT, 'ansible/roles/bramble/files/damage.py');
    const env = { PATH: pathWithStatus(temporaryFolder(t), status, 1) };
    return JSON.parse(execFileSync('python3', [script, 'pi1'], { env, encoding: 'utf8' }));
  };
  t.deepEqual(damaged(statusWith('pi1', { pi2: { damaged_records: 0, disk_repairs: 3 }, pi3: 'down' })), []);
  t.deepEqual(damaged(statusWith('pi1', { pi1: { damaged_records: 2 }, pi3: { damaged_files: 1 } })), [
    'pi1',
    'pi3',
  ]);
});
