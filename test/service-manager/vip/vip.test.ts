// The lifetime of a virtual address, the choice of its interface, and the refusals of `bramble vip`.

import { setImmediate as turn } from 'node:timers/promises';
import test from 'ava';
import { VIP } from '#cli/commands/vip.ts';
import { CLOCK_DRIFT_MAX } from '#core/base/limits.ts';
import { parseArguments } from '#host/parsing/arguments.ts';
import { VIP_TTL_MS_MIN } from '#service-manager/supervisor/hold-flags.ts';
import { APPLY_MS, KERNEL_DELAY_MS, keepAddress } from '#service-manager/vip/lifetime.ts';
import { chooseInterface, type Link } from '#service-manager/vip/network.ts';
import { runCli } from '../../cli/support.ts';
import { ManualClock } from '../../support/manual-clock.ts';

function hold(ttlMs: number, remove: () => Promise<void> = async () => {}) {
  const clock = new ManualClock(0);
  const leaseMs = ttlMs * (1 - CLOCK_DRIFT_MAX);
  const state = {
    deadline: leaseMs,
    expiresAt: 0,
    gaps: 0,
    /** The next extension takes this long, and fails. */
    stallMs: 0,
    marginMs: Infinity,
    announcedAt: -1,
    isDone: false,
  };
  let onRenewed = (_deadline: number): void => {};
  const lease = {
    get remainingMs() {
      return Math.max(0, state.deadline - clock.now());
    },
    onRenewed(listener: typeof onRenewed) {
      onRenewed = listener;
      return () => {};
    },
  };
  const kernel = {
    async extend(seconds: number) {
      if (state.stallMs > 0) {
        clock.skip(state.stallMs);
        state.stallMs = 0;
        return 'retry' as const;
      }
      if (clock.now() > state.expiresAt) state.gaps++;
      state.expiresAt = clock.now() + seconds * 1_000;
      state.marginMs = Math.min(state.marginMs, state.deadline - state.expiresAt);
      return undefined;
    },
    announce() {
      state.announcedAt = clock.now();
    },
    remove,
  };
  const end = new AbortController();
  void keepAddress(kernel, lease, end.signal, clock).then(() => {
    state.isDone = true;
  });
  const pass = async (ms: number): Promise<void> => {
    for (await turn(); ms > 0; ms -= 50, await turn()) clock.advance(50);
  };
  const renewAfter = async (ms: number, latencyMs = 0): Promise<void> => {
    await pass(ms);
    state.deadline = clock.now() - latencyMs + leaseMs;
    onRenewed(state.deadline);
    await turn();
  };
  return { state, clock, end, pass, renewAfter };
}

test('the address has no gap while renewals arrive, and always ends before the lease', async (t) => {
  for (const ttlMs of [VIP_TTL_MS_MIN, 4_250, 5_000, 10_000, 30_000]) {
    const { state, pass, renewAfter } = hold(ttlMs);
    for (const latencyMs of [0, 300, 700, 900]) await renewAfter(ttlMs / 4, latencyMs);
    await pass(ttlMs);
    t.is(state.gaps, 0);
    t.true(state.marginMs >= KERNEL_DELAY_MS + APPLY_MS);
  }
});

test('the address survives a renewal that is 1.6 s late, and is announced again after a gap', async (t) => {
  const { state, clock, renewAfter } = hold(VIP_TTL_MS_MIN);
  for (let count = 0; count < 4; count++) await renewAfter(1_000 + 1_600);
  t.is(state.gaps, 0);
  await renewAfter(3_500);
  t.like(state, { gaps: 1, announcedAt: clock.now() });
});

test('the retry of a stalled extension has a lifetime for what is then left of the lease', async (t) => {
  const { state, clock, renewAfter } = hold(VIP_TTL_MS_MIN);
  state.stallMs = 1_500;
  await renewAfter(500);
  t.is(state.expiresAt, clock.now() + 1_000);
  t.true(state.marginMs >= KERNEL_DELAY_MS + APPLY_MS);
});

test('if the address cannot be removed, the lock is kept until the kernel has removed it', async (t) => {
  const { state, end, pass } = hold(VIP_TTL_MS_MIN, () => Promise.reject(new Error('out of memory')));
  end.abort();
  await pass(state.expiresAt + KERNEL_DELAY_MS);
  t.false(state.isDone);
  await pass(VIP_TTL_MS_MIN);
  t.true(state.isDone);
});

test('the interface is the first connected one in the subnet, and special addresses are refused', (t) => {
  const link = (ifname: string, flag: string, local: string, prefixlen = 24): Link => ({
    ifname,
    flags: [flag],
    addr_info: [{ local, prefixlen, dynamic: true }],
  });
  const links = [
    link('lo', 'LOOPBACK', '127.0.0.1', 8),
    link('eth0', 'NO-CARRIER', '192.168.1.10'),
    link('eth1', 'LOWER_UP', '192.168.1.53', 32),
    link('eth1', 'LOWER_UP', '192.168.1.11'),
    link('wlan0', 'LOWER_UP', '192.168.1.12'),
  ];
  t.is(chooseInterface(links, '192.168.1.53', null), 'eth1');
  t.is(chooseInterface(links, '192.168.1.53', 'wlan0'), 'wlan0');
  t.is(chooseInterface(links, '192.168.2.53', null), null);
  t.throws(() => chooseInterface(links, '192.168.1.12', null), { message: /own address on wlan0/ });
  t.throws(() => chooseInterface(links, '192.168.1.255', null), { message: /broadcast/ });
  t.throws(() => chooseInterface(links, '127.0.0.2', null), { message: /loopback/ });
});

test('invalid arguments are usage errors that name the cause', async (t) => {
  for (const [line, cause] of [
    ['::1', /only IPv4/],
    ['127.0.0.2/24', /without a prefix length/],
    ['127.0.0.2 --ttl 2s', /at least 4s/],
    ['127.0.0.2 --check-interval 5s', /requires --check/],
    ['127.0.0.2 --check true --check-failures 0', /at least 1/],
    ['127.0.0.2 --last-resort', /requires --check/],
    ['127.0.0.2 --prefer-after 1s', /requires --prefer/],
    ['127.0.0.2 --prefer pi1,pi2', /one node/],
    ['127.0.0.2 --grace 1s', /requires -- CMD/],
  ] as const) {
    const { exit, stderr } = await runCli(['vip', ...line.split(' ')], { commands: [VIP] });
    t.is(exit, 2);
    t.regex(stderr, cause);
  }
});

test('-- without a command only ends the flags, as it did before vip took one', (t) => {
  for (const [line, child] of [
    ['-- 10.0.0.53', null],
    ['10.0.0.53 --', null],
    ['10.0.0.53 -- a -- b', ['a', '--', 'b']],
  ] as const) {
    const parsed = parseArguments(VIP, line.split(' '));
    t.deepEqual([parsed.positionals, parsed.child], [['10.0.0.53'], child]);
  }
});

test('an invalid variable exits with 78, but with 2 in a unit, which retries after 78', async (t) => {
  const exitWith = async (environment: Record<string, string>) =>
    (await runCli(['vip', '127.0.0.2'], { commands: [VIP], environment })).exit;
  t.is(await exitWith({ BRAMBLE_TTL: 'soon' }), 78);
  t.is(await exitWith({ BRAMBLE_TTL: 'soon', BRAMBLE_UNIT: 'bramble-vip@127.0.0.2.service' }), 2);
});
