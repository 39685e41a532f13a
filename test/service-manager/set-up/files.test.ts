import { hash } from 'node:crypto';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import test from 'ava';
import { FileDigests } from '#service-manager/set-up/file-digests.ts';
import { ownPaths } from '#service-manager/set-up/unit-inspector.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('ownPaths: has a package’s own folders, and none that it shares with others', (t) => {
  const listed = [
    '/etc/dnsmasq.d',
    '/etc/bind',
    '/etc/dhcp',
    '/etc/logrotate.d',
    '/etc/default',
    '/etc/default/x',
  ];
  const own = (unit: string, name: string) =>
    ownPaths(unit, name, ['/etc', ...listed]).filter((path) => listed.includes(path));
  t.deepEqual(own('dnsmasq.service', 'dnsmasq'), ['/etc/bind', '/etc/default/x', '/etc/dnsmasq.d']);
  t.deepEqual(own('dhcpd.service', 'isc-dhcp-server'), ['/etc/bind', '/etc/default/x', '/etc/dhcp']);
  t.true(ownPaths('postgresql@17-main.service', null, []).includes('/etc/postgresql'));
});

test('FileDigests: follows links, skips the service’s folder, and reads a file once per change', async (t) => {
  const root = temporaryFolder(t);
  mkdirSync(`${root}/data`);
  for (const name of ['main', 'main.dpkg-old', 'data/db']) writeFileSync(`${root}/${name}`, 'one');
  for (const [name, target] of Object.entries({ link: 'main', loop: '.', dangling: 'gone' }))
    symlinkSync(target, `${root}/${name}`);
  let reads = 0;
  const digests = new FileDigests((content) => {
    if (typeof content !== 'string') reads++;
    return hash('sha256', content);
  });
  const read = () => digests.read([root, `${root}-missing`], `${root}/data`);
  const first = await read();
  t.deepEqual(Object.keys({ ...first.paths, ...first.files }), [root, `${root}/link`, `${root}/main`]);
  t.deepEqual([await read(), reads], [first, 2]);
  writeFileSync(`${root}/main`, 'three');
  t.notDeepEqual((await read()).paths, first.paths);
  writeFileSync(`${root}/main`, 'one');
  t.deepEqual(await read(), first);
});
