// The tc injector, tested with a fake tc that can fail on demand. sequences.ts tests it with the real kernel.

import test from 'ava';
import { SILENT_LOGGER } from '#core/base/ports.ts';
import type { NetworkFault } from '../../../agent/faults/guard-protocol.ts';
import { tagOf } from '../../../agent/faults/plan/netem.ts';
import { TcInjector } from '../../../agent/faults/tc.ts';
import { networkFault } from './plan-kit.ts';

const DELAY = networkFault({ kind: 'delay', delayMs: 40, peer: null });
const delayWith = (target: Partial<NetworkFault['target']>) => ({
  ...DELAY,
  target: { ...DELAY.target, ...target },
});
const ROOT = 'qdisc prio b7a: root refcnt 2';

/** Keeps the lines that tc lists for each device. Commands that match `fails` fail. */
class FakeTc {
  readonly lines: Record<string, string[]> = {};
  readonly commands: string[] = [];
  fails: RegExp | null = null;
  readonly injector = this.nextInjector();

  nextInjector(): TcInjector {
    return new TcInjector(SILENT_LOGGER, async (_tool, args, input) =>
      (input?.trim().split('\n') ?? [args.join(' ')]).map((command) => this.#execute(command)).join(''),
    );
  }

  #execute(command: string): string {
    this.commands.push(command);
    if (this.fails?.test(command)) throw new Error('Command failed');
    const [, object = '', verb, device = '', rest = ''] = /(qdisc|filter) (\w+) dev (\w+) ?(.*)/.exec(
      command,
    )!;
    const lines = this.lines[device] ?? [];
    if (verb === 'show') return lines.filter((line) => line.startsWith(object)).join('\n');
    const hex = (port: string): string => Number(port).toString(16).padStart(4, '0');
    const added = `${object} ${rest}`
      .replace(/(parent \S+) handle (\S+) netem/, 'netem $2 $1')
      .replace(
        /ip sport (\d+) .* dport (\d+) 0xffff/,
        (_, from, to) => `${hex(from)}${hex(to)}/ffffffff at 20`,
      );
    const deleted = `${rest.split(' ').slice(-2).join(' ')} `;
    if (rest.startsWith('root')) this.lines[device] = verb === 'add' ? [ROOT] : [];
    else
      this.lines[device] =
        verb === 'add' ? [...lines, added] : lines.filter((line) => !line.includes(deleted));
    return '';
  }
}

test('TcInjector: runs nothing without faults, and only reads while the kernel matches', async (t) => {
  const tc = new FakeTc();
  await tc.injector.reconcile([], []);
  t.is(tc.commands.length, 0);
  await tc.injector.reconcile([DELAY], []);
  tc.commands.length = 0;
  await tc.injector.reconcile([DELAY], []);
  t.deepEqual(tc.commands, ['-s qdisc show dev eth0', 'filter show dev eth0']);
  await tc.injector.reconcile([DELAY, networkFault({ kind: 'loss', percent: 5 })], []);
  t.notRegex(tc.commands.join('\n'), /root|b7a:5/, 'a second fault leaves the root and other links alone');
});

test('TcInjector: a fault that could not be ended is ended by the next attempt, or by the next agent', async (t) => {
  for (const fails of [/ del /, / del .* root/, / show /]) {
    for (const isRestarted of [false, true]) {
      const tc = new FakeTc();
      await tc.injector.reconcile([DELAY], []);
      tc.fails = fails;
      await t.throwsAsync(tc.injector.reconcile([], [DELAY]));
      tc.fails = null;
      await (isRestarted ? tc.nextInjector() : tc.injector).reconcile([], [DELAY]);
      t.deepEqual(tc.lines.eth0, []);
    }
  }
});

test('TcInjector: a fault that the kernel refuses halfway is reported, and leaves nothing', async (t) => {
  const tc = Object.assign(new FakeTc(), { fails: /^filter add/ });
  t.is((await tc.injector.reconcile([DELAY], [])).get(DELAY.id)?.idle, 'Command failed');
  t.deepEqual(tc.lines.eth0, []);
});

test('TcInjector: a delay works on a kernel without act_police', async (t) => {
  const tc = Object.assign(new FakeTc(), { fails: /action police/ });
  t.deepEqual((await tc.injector.reconcile([DELAY], [])).get(DELAY.id), { newPackets: 0 });
  t.regex(tc.lines.eth0!.join('\n'), /netem .* delay 40ms/);
});

test('TcInjector: leaves another program’s root qdisc alone, even one that appeared during a fault', async (t) => {
  const tc = new FakeTc();
  await tc.injector.reconcile([DELAY], []);
  tc.lines.eth0 = ['qdisc htb b7a: root refcnt 2'];
  t.regex(
    (await tc.injector.reconcile([DELAY], [])).get(DELAY.id)?.idle ?? '',
    /that bramble did not create/,
  );
  await tc.injector.reconcile([], [DELAY]);
  t.is(tc.lines.eth0.length, 1);
});

test('TcInjector: puts each peer’s fault on the device that leads there, and names a peer without a route', async (t) => {
  const tc = new FakeTc();
  await tc.injector.reconcile([delayWith({ devices: { n2: 'eth0', n3: 'wlan0' } })], []);
  const destinations = (device: string) => tc.lines[device]?.join().match(/10\.0\.0\.\d/g);
  t.deepEqual(
    [destinations('eth0'), destinations('wlan0')],
    [
      ['10.0.0.2', '10.0.0.2'],
      ['10.0.0.3', '10.0.0.3'],
    ],
  );
  const effects = await tc.injector.reconcile(
    [delayWith({ devices: { n2: 'eth0' }, formerDevices: ['wlan0'] })],
    [],
  );
  t.like(effects.get(DELAY.id), { idle: 'this machine has no route to n3', affects: ['n2'] });
  t.deepEqual(tc.lines.wlan0, []);
});

test('TcInjector: two clusters share a device, even with one tag, and the last one removes the root', async (t) => {
  t.is(tagOf({ ...DELAY.target, port: 9_489 }), tagOf(DELAY.target));
  for (const port of [7_800, 9_489]) {
    const tc = new FakeTc();
    const [second, its] = [tc.nextInjector(), delayWith({ port })];
    await tc.injector.reconcile([DELAY], []);
    const before = tc.lines.eth0;
    t.deepEqual((await second.reconcile([its], [])).get(its.id), { newPackets: 0 });
    await second.reconcile([], [its]);
    t.deepEqual(tc.lines.eth0, before);
    await tc.injector.reconcile([], [DELAY]);
    t.deepEqual(tc.lines.eth0, []);
  }
});

test('TcInjector: names the limit if there are more links than bands', async (t) => {
  const nodes = Array.from({ length: 14 }, (_, index) => index + 2);
  const peers = Object.fromEntries(nodes.map((node) => [`n${node}`, `10.0.0.${node}:7700`]));
  const devices = Object.fromEntries(nodes.map((node) => [`n${node}`, 'eth0']));
  const effects = await new FakeTc().injector.reconcile([delayWith({ peers, devices })], []);
  t.is(effects.get(DELAY.id)?.idle, 'tc supports faults on at most 13 links of eth0');
});
