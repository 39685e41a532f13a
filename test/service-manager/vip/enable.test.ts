// The mistakes that `vip enable` reports, because a standby's unit would not.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { requireProgram } from '#service-manager/units/inspection.ts';
import { hiddenPaths, unknownPreference } from '#service-manager/units/plan-warnings.ts';
import { temporaryFolder } from '../../support/processes.ts';

test('a command that the unit cannot start is refused with the cause', (t) => {
  const script = join(temporaryFolder(t), 'sh');
  writeFileSync(script, '', { mode: 0o644 });
  for (const program of ['sh', '/bin/sh', '//bin/./sh']) t.notThrows(() => requireProgram(program));
  for (const [program, message] of [
    ['no-such-program', /no executable file/],
    [script, /no executable file/],
    ['/usr/bin', /no executable file/],
    ['./serve.sh', /absolute path/],
    ['sleep 600', /separate words/],
    ['/usr/bin/sleep 600', /separate words/],
  ] as const)
    t.throws(() => requireProgram(program), { message });
});

test('a path that the sandbox hides causes a warning', (t) => {
  const warnings = hiddenPaths(['python3', '/home', '/homepage', '/srv/home'], 'unit');
  t.is(warnings.length, 1);
  t.regex(warnings[0]!, /hides \/home, .*systemctl edit unit$/);
});

test('a preferred node that is neither this machine nor a member causes a warning', (t) => {
  const members = [1, 2].map((index) => ({ id: `pi${index}`, address: `10.0.0.${index}:7700` }));
  const warning = (name: string, isThisNode = false, nodes = members): string =>
    unknownPreference({ name, isThisNode, afterMs: 0 }, nodes).join();
  for (const name of ['pi2', 'Pi2.local', '10.0.0.2']) t.is(warning(name), '');
  t.is(warning('raspberrypi', true), '');
  t.is(warning('pie2', false, []), '');
  for (const name of ['pie2', '10.0.0.20']) t.regex(warning(name), /none of the members \(pi1, pi2\)/);
});
