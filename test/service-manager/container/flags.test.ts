// --container, and how it reaches a unit.

import test from 'ava';
import { ELECT } from '#cli/commands/elect.ts';
import { COMMANDS as commands } from '#cli/table.ts';
import { readContainer } from '#service-manager/container/container-flags.ts';
import { readGrace, readTtl } from '#service-manager/supervisor/hold-flags.ts';
import { formatDropIn, instanceGrants, withContainer } from '#service-manager/units/drop-in.ts';
import { probe, runCli } from '../../cli/support.ts';

test('--container changes the defaults of the TTL and the grace period, and has no variable', async (t) => {
  const settingsOf = async (flags: readonly string[], environment = {}) => {
    const command = probe({ flags: ELECT.flags, child: 'optional' });
    await runCli(['probe', 'a', ...flags], { commands: [command], environment });
    const context = command.seen.context!;
    return [readContainer(context), readTtl(context), readGrace(context, readTtl(context))];
  };
  t.deepEqual(await settingsOf(['--container', 'dns']), ['dns', 30_000, 5_000]);
  t.deepEqual(await settingsOf([], { BRAMBLE_CONTAINER: 'dns' }), [null, 2_000, null]);
});

test('mistakes are refused before connecting', async (t) => {
  for (const [line, problem] of [
    ['elect a --container dns -- true', /--container and -- CMD are mutually exclusive/],
    ['vip enable 10.0.0.1 --container dns -- true', /--container and -- CMD are mutually exclusive/],
    ['elect a --leader --container dns', /mutually exclusive/],
    ['elect a --container pihole/pihole:latest', /takes a container’s name/],
    ['elect a --container dns --grace 1m', /does not fit in a lease of 30s/],
    ['failover enable a --adopt -- true', /--adopt requires --container/],
    ['vip enable 10.0.0.1 --adopt', /--adopt requires --container/],
    ['failover enable a', /pass -- CMD or --container/],
  ] as const) {
    const result = await runCli(line.split(' '), { commands });
    t.regex(result.stderr, problem);
    t.is(result.exit, 2, line);
  }
});

test('a drop-in runs a container as root in the sandbox, not as its folder’s owner', (t) => {
  const instance = { template: 'failover', name: 'dns' } as const;
  for (const folder of [null, { path: '/var/tmp/dns', patterns: [], intervalMs: 5_000 }]) {
    const grants = instanceGrants(instance, folder, () => ({ uid: 1883, gid: 1883 }));
    const text = formatDropIn(instance, withContainer(instance, grants, 'dns'));
    t.deepEqual(text.match(/^(User|ProtectSystem|ProtectHome)=.*/gm)?.sort(), [
      folder === null ? 'ProtectHome=read-only' : 'ProtectHome=tmpfs',
      'ProtectSystem=strict',
      'User=0',
    ]);
    t.regex(text, /^ExecStart=.* --container dns( --folder \S+ --save-interval 5s)?$/m);
  }
});
