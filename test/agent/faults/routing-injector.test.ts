// How tc faults follow a change of route. The tests use fake routes and a fake tc that tracks its state.

import test from 'ava';
import { RoutingInjector } from '../../../agent/faults/routing-injector.ts';
import { ToolError } from '../../../agent/faults/run-tool.ts';
import type { NetworkFault } from '../../../agent/faults/tc-device.ts';
import { networkFault, PEERS } from './plan-kit.ts';

/** A machine with cable and Wi-Fi. `routes` maps each peer's address to a device. */
class Machine {
  readonly routes = new Map<string, string>(Object.values(PEERS).map((address) => [address, 'eth0']));
  /** The devices that have bramble's root qdisc. */
  readonly roots = new Set<string>();
  /** The devices that have another program's root qdisc. */
  readonly foreign = new Set<string>();
  written: readonly NetworkFault[] = [];
  isBusy = false;

  readonly injector = new RoutingInjector(
    async (_tool, args) => {
      const command = args.join(' ');
      const device = args[args.indexOf('dev') + 1] as string;
      if (/^qdisc add .* root /.test(command)) {
        const isWritten = this.written.some(({ target }) => Object.values(target.devices).includes(device));
        if (!isWritten) throw new Error(`${device} was not persisted`);
        this.roots.add(device);
      }
      if (/^qdisc del .* root$/.test(command)) this.roots.delete(device);
      const handle = this.foreign.has(device) ? '1:' : 'b7a:';
      const isThere = this.roots.has(device) || this.foreign.has(device);
      return / show /.test(command)
        ? JSON.stringify(isThere ? [{ kind: 'prio', handle, root: true }] : [])
        : '';
    },
    (_own, peer = '') => {
      if (this.isBusy) throw new ToolError('no answer');
      const name = this.routes.get(peer);
      return name === undefined ? null : { name };
    },
  );

  async follow(): Promise<void> {
    await this.injector.followRoutes(this.written, async (faults) => {
      this.written = faults;
    });
  }
}

async function withDelay(peer: string | null): Promise<Machine> {
  const machine = new Machine();
  const { target } = networkFault({ kind: 'delay' });
  const own = '10.0.0.1:7700';
  machine.written = [networkFault({ kind: 'delay', delayMs: 40, peer, target: { ...target, own } })];
  await machine.injector.apply(machine.written);
  return machine;
}

test('RoutingInjector: when Wi-Fi takes over from the cable, the fault moves to the Wi-Fi device', async (t) => {
  const machine = await withDelay(null);
  await machine.follow();
  t.deepEqual([...machine.roots], ['eth0']);
  for (const address of Object.values(PEERS)) machine.routes.set(address, 'wlan0');
  await machine.follow();
  t.deepEqual([...machine.roots], ['wlan0']);
  t.is(machine.injector.idleReason(machine.written[0] as NetworkFault), null);
  await machine.injector.apply([]);
  t.deepEqual([...machine.roots], []);
});

test('RoutingInjector: a fault without a route says so, and acts again when the route is back', async (t) => {
  const machine = await withDelay('n2');
  machine.routes.clear();
  await machine.follow();
  t.deepEqual([...machine.roots], []);
  t.is(machine.injector.idleReason(machine.written[0] as NetworkFault), 'this machine has no route to n2');
  // Ending another fault applies what is left; a fault without a route must not keep that from working.
  await machine.injector.apply(machine.written);
  machine.routes.set(PEERS.n2, 'eth0');
  await machine.follow();
  t.deepEqual([...machine.roots], ['eth0']);
  t.is(machine.injector.idleReason(machine.written[0] as NetworkFault), null);
});

test('RoutingInjector: a new device that belongs to another program is left alone, and the fault names it', async (t) => {
  const machine = await withDelay('n2');
  machine.foreign.add('wlan0');
  machine.routes.set(PEERS.n2, 'wlan0');
  for (let attempt = 0; attempt < 2; attempt++) {
    await machine.follow();
    t.deepEqual([...machine.roots], []);
    t.regex(
      machine.injector.idleReason(machine.written[0] as NetworkFault) ?? '',
      /wlan0 has a queueing discipline/,
    );
  }
  machine.foreign.clear();
  await machine.follow();
  t.deepEqual([...machine.roots], ['wlan0']);
});

test('RoutingInjector: a fault stays on a device that the user has named', async (t) => {
  const machine = new Machine();
  machine.written = [networkFault({ kind: 'delay', delayMs: 40 })];
  await machine.injector.apply(machine.written);
  machine.routes.clear();
  await machine.follow();
  t.deepEqual([...machine.roots], ['eth0']);
});

test('RoutingInjector: a fault stays in place when the machine is too busy to report its routes', async (t) => {
  const machine = await withDelay(null);
  const before = machine.written;
  machine.isBusy = true;
  await machine.follow();
  t.deepEqual([...machine.roots], ['eth0']);
  t.is(machine.written, before);
});
