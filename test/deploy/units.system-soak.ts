// Checks the units with systemd-analyze, and the package with dpkg.

import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { packageFor, programFor } from '../support/build.ts';
import { temporaryFolder } from '../support/processes.ts';

const UNITS = 'deploy/systemd';

/** A unit's exposure from 0 to 10, according to `systemd-analyze security`. */
function exposure(unit: string): number {
  const said = execFileSync('systemd-analyze', ['security', '--offline=true', join(UNITS, unit)], {
    encoding: 'utf8',
    env: { ...process.env, LC_ALL: 'C' },
  });
  return Number(/Overall exposure level for .*: ([\d.]+)/.exec(said)?.[1]);
}

test('bramble.service: systemd rates its exposure at 2.0 or less', (t) => {
  const level = exposure('bramble.service');
  t.log(`exposure ${level}`);
  t.true(level <= 2);
});

test('bramble-agent.service: systemd rates its exposure at 3.0 or less', (t) => {
  const level = exposure('bramble-agent.service');
  t.log(`exposure ${level}`);
  t.true(level <= 3);
});

test("bramble-agent.service: allows the firmware's devices of both old and new kernels, and no others", (t) => {
  const unit = readFileSync(join(UNITS, 'bramble-agent.service'), 'utf8');
  t.deepEqual(unit.match(/(?<=^DeviceAllow=)\S+/gm), ['/dev/vcio_gencmd', '/dev/vcio']);
});

test('bramble-gateway.service: systemd rates its exposure at 2.0 or less', (t) => {
  const level = exposure('bramble-gateway.service');
  t.log(`exposure ${level}`);
  t.true(level <= 2);
});

test('bramble-vip@.service: systemd rates its exposure at 3.0 or less', (t) => {
  t.true(exposure('bramble-vip@.service') <= 3);
});

test('needrestart: restarts none of the units that run the program for long, and all other services', (t) => {
  const brief = ['bramble-members.service', 'bramble-members.path', 'bramble-backup.timer'];
  const own = readdirSync(UNITS).filter((name) => name.startsWith('bramble') && !brief.includes(name));
  const units = own.map((name) => name.replace('@', '@10.0.0.53'));
  // This is how needrestart reads the file and decides.
  const script = `my %nrconf = (override_rc => {}); eval do { local (@ARGV, $/) = shift; <> }; die $@ if $@;
    for my $rc (@ARGV) { my ($re) = grep { $rc =~ /$_/ } keys %{$nrconf{override_rc}};
      print "$rc\\n" if !defined $re || $nrconf{override_rc}{$re} }`;
  const args = [
    '-e',
    script,
    'deploy/package/needrestart.conf',
    ...units,
    'ssh.service',
    'bramble-own.service',
  ];
  t.is(execFileSync('perl', args, { encoding: 'utf8' }), 'ssh.service\nbramble-own.service\n');
});

test('package: holds the program, its links, units, users and kernel settings', async (t) => {
  const folder = temporaryFolder(t);
  const path = await packageFor(folder);
  const opened = join(folder, 'opened');
  execFileSync('dpkg-deb', ['--extract', path, opened]);
  t.true(readFileSync(join(opened, 'usr/bin/bramble')).equals(readFileSync(await programFor())));
  const help = (name: string): string =>
    execFileSync(join(opened, 'usr/bin', name), ['--help'], { encoding: 'utf8' });
  t.regex(help('brambled'), /^Usage: bramble server /);
  const terms = readFileSync(join(opened, 'usr/share/doc/bramble/copyright'), 'utf8');
  for (const name of [
    'bramble',
    '@prometheus-io/client',
    'uplot',
    '@noble/hashes',
    'libsodium',
    'zod',
    'Node.js',
  ])
    t.regex(terms, new RegExp(`^${name}\n=`, 'm'));
  for (const [from, to] of [
    ['bramble.service', 'usr/lib/systemd/system/bramble.service'],
    ['bramble-agent.service', 'usr/lib/systemd/system/bramble-agent.service'],
    ['bramble-gateway.service', 'usr/lib/systemd/system/bramble-gateway.service'],
    ['bramble-failover@.service', 'usr/lib/systemd/system/bramble-failover@.service'],
    ['bramble-work@.service', 'usr/lib/systemd/system/bramble-work@.service'],
    ['../package/needrestart.conf', 'etc/needrestart/conf.d/bramble.conf'],
    ['sysusers.conf', 'usr/lib/sysusers.d/bramble.conf'],
    ['sysctl.conf', 'usr/lib/sysctl.d/60-bramble.conf'],
  ]) {
    t.is(readFileSync(join(opened, to!), 'utf8'), readFileSync(join(UNITS, from!), 'utf8'));
  }
});
