// Which units `--unit` takes, from what `systemctl show` prints, and how bramble's own unit describes one.

import { writeFileSync } from 'node:fs';
import process from 'node:process';
import test from 'ava';
import {
  cgroupOf,
  findUnitProblem,
  hasEndedCleanly,
  parseUnitState,
} from '#service-manager/systemd/unit-state.ts';
import { formatEnableCommand, parseDescription } from '#service-manager/units/description.ts';
import { formatDropIn, instanceGrants, withUnit } from '#service-manager/units/drop-in.ts';
import { fromEntry, toEntry } from '#service-manager/units/entry.ts';
import { temporaryFolder } from '../../support/processes.ts';

const runs = (line: string) => ({
  ExecStart: `{ path=${line.split(' ')[0]} ; argv[]=${line} ; ignore_errors=no ; start_time=[n/a] ; pid=0 }`,
});

function stateOf(changes: object) {
  const usual = {
    Id: 'app.service',
    LoadState: 'loaded',
    Type: 'notify',
    Slice: 'system.slice',
    ...runs('/usr/bin/app'),
  };
  return parseUnitState(
    Object.entries({ ...usual, ...changes })
      .map((pair) => pair.join('='))
      .join('\n'),
  );
}

test('an ordinary service is suitable, also if its arguments mention Docker', (t) => {
  for (const changes of [
    {},
    { Type: 'forking' },
    { Id: 'sshguard.service' },
    runs('/usr/bin/proxy --provider docker'),
  ])
    t.is(findUnitProblem(stateOf(changes)), null);
});

test('a unit that bramble could not stop is refused with what to use instead', (t) => {
  const cases: [Record<string, string>, RegExp][] = [
    [{ Type: 'oneshot', ConsistsOf: 'postgresql@17-main.service' }, /Use --unit postgresql@17-main$/],
    [{ Type: 'oneshot', Wants: 'network-online.target' }, /Name the unit that keeps running/],
    [{ Type: 'oneshot', RemainAfterExit: 'no' }, /bramble once for a periodic job$/],
    [{ Type: 'oneshot', RemainAfterExit: 'yes' }, /move only an address, without --unit$/],
    [{ Type: 'oneshot', RemainAfterExit: 'yes', ConsistsOf: 'a.service' }, /Use --unit a$/],
    [{ Type: 'oneshot', ...runs('/usr/bin/docker compose up -d') }, /--container NAME/],
    [runs('/bin/sh -c cd /srv ; docker run app'), /--container NAME/],
    [runs('/usr/bin/podman run app'), /Podman/],
    [runs('/bin/su pi -c app'), /User= instead/],
    [{ PAMName: 'login' }, /PAMName=/],
    [{ Id: 'app.socket' }, /Name the service/],
    [{ Id: 'bramble.service' }, /every node needs it/],
    [{ LoadState: 'masked' }, /systemctl unmask app\.service/],
    [{ LoadState: 'not-found' }, /Install its package/],
  ];
  for (const [changes, advice] of cases) t.regex(findUnitProblem(stateOf(changes)) ?? '', advice);
});

test('the cgroup of an instance is in the slice of its template', (t) => {
  const state = stateOf({ Id: 'a-b@c-d.service', Slice: 'system-a\\x2db.slice' });
  t.is(cgroupOf(state), '/system.slice/system-a\\x2db.slice/a-b@c-d.service');
});

test('the drop-in, the command and the inventory’s entry all keep the unit', (t) => {
  const instance = { template: 'failover', name: 'db' } as const;
  const dropIn = formatDropIn(instance, withUnit(instanceGrants(instance, null), 'postgresql@17-main'));
  const description = parseDescription(instance, '', [dropIn]);
  t.is(formatEnableCommand(description), 'sudo bramble failover enable db --unit postgresql@17-main');
  t.deepEqual(fromEntry(toEntry(description), parseDescription(instance, ''), ''), description);
});

test('a frozen unit is a problem only once it has been killed, because systemd then cannot thaw it', (t) => {
  t.is(findUnitProblem(stateOf({ FreezerState: 'frozen', ActiveState: 'active' })), null);
  t.regex(
    String(findUnitProblem(stateOf({ FreezerState: 'frozen', ActiveState: 'failed' }))),
    /reset-failed/,
  );
});

test.serial('a run has ended cleanly only if systemd or its journal says so', async (t) => {
  const folder = temporaryFolder(t);
  const journal = '#!/bin/sh\ncase "$*" in *INVOCATION_ID=clean*) echo Deactivated successfully.;; esac\n';
  writeFileSync(`${folder}/journalctl`, journal, { mode: 0o755 });
  const states = [
    { SubState: 'auto-restart', Result: 'success' },
    { SubState: 'auto-restart', Result: 'exit-code', InvocationID: 'clean' },
    { SubState: 'running', Result: 'success', InvocationID: 'clean' },
    { SubState: 'running', Result: 'success', InvocationID: 'crashed' },
  ];
  // Each call looks its program up before it first waits.
  const { PATH } = process.env;
  process.env.PATH = folder;
  const results = states.map((state) => hasEndedCleanly(stateOf(state)));
  process.env.PATH = PATH;
  t.deepEqual(await Promise.all(results), [true, false, true, false]);
});
