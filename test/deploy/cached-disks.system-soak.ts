// Tests the parts from which the cached cluster is made.

import { mkdirSync, readFileSync, readlinkSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Bed } from '../support/nodes/bed.ts';
import { digestOf } from '../support/nodes/deployed-cluster.ts';
import { Scope, temporaryFolder } from '../support/processes.ts';

test('the key follows the names and contents of its inputs, but not their location', (t) => {
  const playbooksWith = (text: string): string => {
    const folder = join(temporaryFolder(t), 'ansible');
    mkdirSync(join(folder, 'roles'), { recursive: true });
    writeFileSync(join(folder, 'roles/main.yml'), text);
    return folder;
  };
  const folder = playbooksWith('one');
  const key = digestOf([folder]);
  t.is(digestOf([playbooksWith('one')]), key);
  t.not(digestOf([playbooksWith('two')]), key);
  renameSync(join(folder, 'roles/main.yml'), join(folder, 'main.yml'));
  t.not(digestOf([folder]), key);
});

test('another private bed boots a saved disk at the same address, with its owners and deletions', async (t) => {
  t.timeout(20 * 60_000, 'the image may have to be built first');
  const [folder, keys, scope] = [temporaryFolder(t), temporaryFolder(t), new Scope()];
  t.teardown(scope.close);
  const network = readlinkSync('/proc/self/ns/net');
  const first = await Bed.openPrivate(scope);
  const node = first.node(1);
  await first.start(node);
  await first.on(node, 'rm -r /etc/issue /etc/skel; install -D -o pi -m 600 /dev/null /etc/skel/mark');
  await first.powerOff(node);
  writeFileSync(join(keys, 'key'), 'secret');
  await first.saveDisks(join(folder, 'disks.tar'), keys);
  await scope.close();
  t.is(readlinkSync('/proc/self/ns/net'), network);

  const second = await Bed.openPrivate(scope);
  await second.loadDisks(join(folder, 'disks.tar'), join(folder, 'keys'));
  await second.start(node);
  const { stdout } = await second.ssh(node, `find /etc/issue /etc/skel -type f -printf '%p %u %m'`);
  t.is(stdout, '/etc/skel/mark pi 600');
  t.is(readFileSync(join(folder, 'keys/key'), 'utf8'), 'secret');
});
