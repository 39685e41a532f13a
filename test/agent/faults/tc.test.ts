// The tc injector, tested with a fake tc that can fail on demand.

import test from 'ava';
import { TcInjector } from '../../../agent/faults/tc.ts';
import { networkFault } from './plan-kit.ts';

const DELAY = networkFault({ kind: 'delay', delayMs: 40 });

/** A fake tc that tracks the owner of its device's root qdisc. Commands that match `fails` fail. */
class FakeTc {
  hasRoot = false;
  isForeign = false;
  fails: RegExp | null = null;

  readonly run = async (_tool: string, args: readonly string[]): Promise<string> => {
    const command = args.join(' ');
    if (this.fails?.test(command)) throw new Error(`tc ${command}: Command failed`);
    if (/^qdisc add .* root /.test(command)) {
      if (this.hasRoot) throw new Error('Exclusivity flag on, cannot modify.');
      this.hasRoot = true;
    }
    if (/^qdisc del .* root$/.test(command)) this.hasRoot = false;
    const root = { kind: 'prio', handle: this.isForeign ? '1:' : 'b7a:', root: true };
    return / show /.test(command) ? JSON.stringify(this.hasRoot ? [root] : []) : '';
  };
}

test('TcInjector: a fault that could not be ended at first is ended by the next attempt', async (t) => {
  for (const fails of [/ del /, / del | show /]) {
    const tc = new FakeTc();
    const injector = new TcInjector(tc.run);
    await injector.apply([DELAY]);
    tc.fails = fails;
    await t.throwsAsync(injector.apply([]));
    await t.throwsAsync(injector.apply([]), undefined, 'it still knows that something is there');
    t.true(tc.hasRoot);
    tc.fails = null;
    await injector.apply([]);
    t.false(tc.hasRoot);
  }
});

test('TcInjector: removes what an earlier agent has left, also when tc fails at first', async (t) => {
  const tc = new FakeTc();
  await new TcInjector(tc.run).apply([DELAY]);
  const next = new TcInjector(tc.run);
  next.inherit('eth0');
  tc.fails = / show /;
  await t.throwsAsync(next.apply([]));
  tc.fails = null;
  await next.apply([]);
  t.false(tc.hasRoot);
});

test('TcInjector: leaves another program’s root qdisc alone, even one that appeared during a fault', async (t) => {
  const tc = Object.assign(new FakeTc(), { hasRoot: true, isForeign: true });
  await t.throwsAsync(new TcInjector(tc.run).apply([DELAY]), {
    message: /that bramble did not create and will not replace/,
  });
  t.true(tc.hasRoot);
  const left = new TcInjector(tc.run);
  left.inherit('eth0');
  await left.apply([]);
  t.true(tc.hasRoot);

  Object.assign(tc, { hasRoot: false, isForeign: false });
  const injector = new TcInjector(tc.run);
  await injector.apply([DELAY]);
  tc.isForeign = true;
  await injector.apply([]);
  t.true(tc.hasRoot);
});

test('TcInjector: puts each peer’s fault on the device that leads there, and names a peer without a route', async (t) => {
  const commands: string[] = [];
  const injector = new TcInjector(async (_tool, args) => {
    commands.push(args.join(' '));
    return args.includes('show') ? '[]' : '';
  });
  const target = { ...DELAY.target, devices: { n2: 'eth0', n3: 'wlan0' } };
  const both = networkFault({ kind: 'delay', delayMs: 40, peer: null, target });
  await injector.apply([both]);
  const made = (device: string) => commands.filter((one) => one.startsWith(`filter add dev ${device} `));
  t.regex(made('eth0').join('\n'), /^.* dst 10\.0\.0\.2\/32 .*$/);
  t.regex(made('wlan0').join('\n'), /^.* dst 10\.0\.0\.3\/32 .*$/);
  const lost = networkFault({
    kind: 'loss',
    percent: 5,
    peer: 'n3',
    target: { ...target, devices: { n2: 'eth0' } },
  });
  await t.throwsAsync(injector.apply([both, lost]), { message: 'this machine has no route to n3 now' });
  commands.length = 0;
  await injector.apply([]);
  t.deepEqual(new Set(commands.map((one) => /dev (\w+)/.exec(one)?.[1])), new Set(['eth0', 'wlan0']));
});
