// How host names are resolved to IP addresses.

import test from 'ava';
import { resolveAddress, resolveHosts, resolveServers } from '#core/node/resolve.ts';

test('resolveAddress: leaves an IP address unchanged', async (t) => {
  t.deepEqual(await resolveAddress('10.0.0.1:80'), { host: '10.0.0.1', port: 80 });
  t.deepEqual(await resolveAddress('[::1]:80'), { host: '::1', port: 80 });
  t.deepEqual(await resolveAddress('10.0.0.1'), { host: '10.0.0.1', port: 7700 });
});

test('resolveAddress: resolves a host name to an IP address', async (t) => {
  t.regex((await resolveAddress('localhost:80')).host, /^(127\.0\.0\.1|::1)$/);
});

test('resolveAddress: refuses text that is not host:port', async (t) => {
  for (const wrong of ['', 'a:b', 'a:70000', ':80', '::1', '::1:7700']) {
    await t.throwsAsync(resolveAddress(wrong), {
      name: 'UsageError',
      message: /is not host:port, or \[IPv6\]:port/,
    });
  }
});

test('resolveServers: skips an unknown name as long as another server remains', async (t) => {
  // This is too long for a host name, so the test needs no resolver.
  const unknown = `${'x'.repeat(64)}:80`;
  const told: string[] = [];
  const tell = (problem: string) => told.push(problem);
  t.deepEqual(await resolveServers([unknown, '10.0.0.1:80', '10.0.0.1:80'], tell), [['10.0.0.1:80']]);
  t.is(told.length, 1);
  t.regex(told[0] as string, /^Cannot resolve "x+"/);
  await t.throwsAsync(resolveServers([unknown], tell), { name: 'UnreachableError' });
  await t.throwsAsync(resolveServers(['10.0.0.1:80', 'a:b'], tell), { name: 'UsageError' });
});

test('resolveServers: a name stands for all its addresses, each once', async (t) => {
  const addresses: Record<string, string[]> = {
    localhost: ['127.0.0.1', '::1', '127.0.0.1'],
    pi1: ['::1', 'fd00::1'],
    again: ['127.0.0.1'],
  };
  const find = async (host: string) => (addresses[host] ?? []).map((address) => ({ address }));
  t.deepEqual(await resolveServers(['localhost', 'pi1', 'again'], () => {}, find), [
    ['127.0.0.1:7700', '[::1]:7700'],
    ['[fd00::1]:7700'],
  ]);
});

test('resolveHosts: one host is a name or an address, and each of several may have a port of its own', async (t) => {
  const tell = () => {};
  t.deepEqual(await resolveHosts('::1', 80, tell), ['[::1]:80']);
  const several = ['10.0.0.1', '10.0.0.2:90', '::1', '[::1]:90'];
  t.deepEqual(await resolveHosts(several, 80, tell), ['10.0.0.1:80', '10.0.0.2:90', '[::1]:80', '[::1]:90']);
  for (const wrong of ['', [], [undefined as never], ['a b']]) {
    await t.throwsAsync(resolveHosts(wrong, 80, tell), { name: 'UsageError' }, String(wrong));
  }
});
