import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { exportsOfRunningLab } from '#host/installation/running-labs.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('exportsOfRunningLab: skips a lab that is not up, and quotes the paths of one that is', (t) => {
  const root = temporaryFolder(t);
  t.is(exportsOfRunningLab(join(root, 'missing')), null);
  for (const name of ['a', 'b', 'c']) mkdirSync(join(root, `bramble-lab-${name}`));
  writeFileSync(join(root, 'bramble-lab-b/lab.json'), '{}');
  t.is(exportsOfRunningLab(root), null);
  const addresses = { servers: [{ address: '127.0.0.1:7710' }], agents: [{ url: 'http://127.0.0.1:7710' }] };
  const lab = { ...addresses, keyFile: '/my lab/key', tokenFile: '/token' };
  writeFileSync(join(root, 'bramble-lab-c/lab.json'), JSON.stringify(lab));
  t.deepEqual(exportsOfRunningLab(root), [
    "export BRAMBLE_SERVERS=127.0.0.1:7710 BRAMBLE_KEY_FILE='/my lab/key'",
    'export BRAMBLE_AGENTS=127.0.0.1:7710 BRAMBLE_AGENT_TOKEN_FILE=/token',
  ]);
});
