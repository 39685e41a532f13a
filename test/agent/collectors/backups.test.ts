// What the agents know about the backups of the whole cluster, also after the node that made the copies is gone.

import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { NodeConfig } from '#host/installation/node-config.ts';
import { compactDuration } from '#host/parsing/durations.ts';
import { Backups } from '../../../agent/collectors/backups.ts';
import { clusterBackups, describeClusterBackups } from '../../../problems/backups.ts';
import { findProblems } from '../../../problems/find.ts';
import { temporaryFolder } from '../../support/processes.ts';

const HOUR_MS = 3_600_000;
const STATE = 'var/lib/bramble-backup';

function machine(t: ExecutionContext, node: string) {
  const root = temporaryFolder(t);
  const config = new NodeConfig(join(root, 'etc/bramble'));
  const put = (path: string, ageHours = 0, text = ''): void => {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
    const time = new Date(Date.now() - ageHours * HOUR_MS);
    utimesSync(join(root, path), time, time);
  };
  put('etc/systemd/system/timers.target.wants/bramble-backup.timer');
  const open = () => new Backups({ config, root, directory: root });
  return { node, config, put, open, agent: open() };
}

type Machine = ReturnType<typeof machine>;

/** Lets the agents exchange reports. A name stands for a member that is down. */
function report(...members: (Machine | string)[]): string {
  const reports = () =>
    members.map((each) =>
      typeof each === 'string'
        ? { node: each, facts: undefined }
        : { node: each.node, facts: each.agent.latest },
    );
  for (let round = 0; round < 3; round++)
    for (const each of members) if (typeof each !== 'string') each.agent.poll(reports());
  const backups = clusterBackups(reports())!;
  const problems = findProblems({ cluster: 'c', leader: 'n1', nodes: [], backups }).map(({ text }) => text);
  return [describeClusterBackups(backups, compactDuration), ...problems].join('\n');
}

test('the agents report that copies have ended with the node that made them, until the owner decides', (t) => {
  const [n1, n2, replacement] = [machine(t, 'n1'), machine(t, 'n2'), machine(t, 'n1')];
  t.is(report(n1, n2), 'the cluster has no backup yet');
  t.is(report('n1', n2), 'no node that has reported has a backup');
  n1.config.setBackupSettings({ copy_to: 'me@nas:b' });
  // An earlier decision does not count for later copies.
  n2.put('etc/bramble/backup.json', 9, '{"copy_to":""}');
  for (const name of ['local', 'remote']) n1.put(`${STATE}/${name}`, 5);
  n2.put(`${STATE}/local`, 4);
  const fine =
    'the cluster’s newest backup is 4h old, on n2; its newest copy on another machine is 5h old, from n1';
  t.is(report(n1, n2), fine);
  t.is(report('n1', n2), fine);

  n2.agent = n2.open();
  const ended = `${fine}\nno node copies backups to another machine any more: n1 made the last copy 5h ago`;
  t.is(report(n2), ended);
  t.is(report(replacement, n2), ended);
  replacement.config.setBackupSettings({ copy_to: 'me@nas:b' });
  t.is(report(replacement, n2), fine);

  n2.config.setBackupSettings({ copy_to: '' });
  t.regex(report(n2), /^[^\n]*none has been copied to another machine$/);
});

test('the agents report failed and overdue backups and copies', (t) => {
  const n1 = machine(t, 'n1');
  n1.config.setBackupSettings({ copy_to: 'me@nas:b' });
  for (const name of ['local', 'remote']) n1.put(`${STATE}/${name}`, 40);
  n1.put(`${STATE}/local.failed`, 1);
  t.regex(report(n1), /no recent local backup.*\n.*no recent remote backup.*\nthe last backup on n1 failed$/);
  n1.put(`${STATE}/local`, 0.5);
  n1.put(`${STATE}/remote.failed`);
  t.regex(
    report(n1),
    /from n1\n.*no recent remote backup.* is 1d16h old\nthe last copy of a backup on n1 failed$/,
  );
});

test('a backup that is dated in the future has no age, and does not hide that the others are overdue', (t) => {
  const [n1, n2] = [machine(t, 'n1'), machine(t, 'n2')];
  n1.put(`${STATE}/local`, -70);
  t.regex(
    report(n1),
    /^the age of the cluster’s newest backup is unknown\nthe newest backup of n1 is dated in the future/,
  );
  n2.put(`${STATE}/local`, 40);
  t.regex(report(n1, n2), /is 1d16h old, on n2.*no recent local backup/s);
  // The other nodes say that the clock of n1 is three days behind.
  n1.agent.poll([], Date.now() + 72 * HOUR_MS);
  t.is(Math.round((n1.agent.latest?.ageMs ?? 0) / HOUR_MS), 2);
  t.is(n1.agent.latest?.isMisdated, undefined);
});
