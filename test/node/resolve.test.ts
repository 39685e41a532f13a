// How host names are resolved to IP addresses.

import test from 'ava';
import type { HostAddress, Resolver } from '#core/node/host-lookup.ts';
import { resolveAddress, ServerList, withPorts } from '#core/node/resolve.ts';

const resolveServers = async (servers: string[], warn: (problem: string) => void, resolver?: Resolver) =>
  new ServerList(servers, resolver).resolve(warn);
const resolveHosts = async (hosts: string | string[], port: number, warn: () => void) =>
  (await resolveServers(withPorts(hosts, port), warn)).flat();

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

test('ServerList: skips an unknown name as long as another server remains', async (t) => {
  const unknown = 'x:80';
  const find = () => Promise.reject(new Error('ENOTFOUND'));
  const told: string[] = [];
  const tell = (problem: string) => told.push(problem);
  t.deepEqual(await resolveServers([unknown, '10.0.0.1:80', '10.0.0.1:80'], tell, find), [['10.0.0.1:80']]);
  t.is(told.length, 1);
  t.regex(told[0] as string, /^Cannot resolve "x+"/);
  await t.throwsAsync(resolveServers(['10.0.0.1:80', 'a:b'], tell), { name: 'UsageError' });
});

test('ServerList: keeps the names until one resolves, and says which do not', async (t) => {
  const known = new Map<string, HostAddress[]>();
  const find = async (host: string) => known.get(host) ?? Promise.reject({ code: 'ENOTFOUND' });
  const lookUp = new ServerList(['pi1', 'pi2:80'], find).lookUp((all) => all.flat());
  const problem = (host: string) =>
    `Cannot resolve "${host}" (ENOTFOUND): give an IP address or fix the name`;
  t.deepEqual(await lookUp(), ['pi1:7700', 'pi2:80']);
  t.deepEqual(lookUp.problems(), [problem('pi1'), problem('pi2')]);
  known.set('pi2', [{ address: '10.0.0.2' }]);
  t.deepEqual(await lookUp(), ['10.0.0.2:80']);
  t.deepEqual(lookUp.problems(), [problem('pi1')]);
  known.clear();
  t.deepEqual(await lookUp(), ['10.0.0.2:80'], 'a name keeps its last address');
});

test('ServerList: a name stands for all its addresses, each once', async (t) => {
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

test('withPorts: one host is a name or an address, and each of several may have a port of its own', async (t) => {
  const tell = () => {};
  t.deepEqual(await resolveHosts('::1', 80, tell), ['[::1]:80']);
  const several = ['10.0.0.1', '10.0.0.2:90', '::1', '[::1]:90'];
  t.deepEqual(await resolveHosts(several, 80, tell), ['10.0.0.1:80', '10.0.0.2:90', '[::1]:80', '[::1]:90']);
  for (const wrong of ['', [], [undefined as never], ['a b']]) {
    await t.throwsAsync(resolveHosts(wrong, 80, tell), { name: 'UsageError' }, String(wrong));
  }
});

test('ServerList: continues without a slow name, and reports it in its place once it resolves', async (t) => {
  const slow = Promise.withResolvers<HostAddress[]>();
  const list = new ServerList(['pi1', '10.0.0.2'], () => slow.promise);
  const warnings: string[] = [];
  t.deepEqual(await list.resolve((problem) => warnings.push(problem)), [['10.0.0.2:7700']]);
  t.deepEqual(warnings, ['Cannot resolve "pi1" yet: continuing with the other servers']);
  const reported = new Promise((resolve) =>
    list.lookUp((all) => all.flat()).subscribe((all) => all.length === 2 && resolve(all)),
  );
  slow.resolve([{ address: '10.0.0.1' }]);
  t.deepEqual(await reported, ['10.0.0.1:7700', '10.0.0.2:7700']);
});
