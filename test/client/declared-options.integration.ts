// Every public call accepts each option that its type declares, and refuses any other. The calls and their options are
// read from the declarations, so a new one fails here until it has a row.

import test, { type ExecutionContext } from 'ava';
import { Client, connect, type LockHandle, UsageError } from '#core/index.ts';
import * as rpc from '#core/rpc.ts';
import { startServer } from '#core/testing/index.ts';
import { Life } from '#sim/world/events.ts';
import { type Cluster, inCluster } from '../support/simulated.ts';
import { publicCalls } from './public-calls.ts';

const DECLARED = publicCalls();
const UNKNOWN = { instanceOf: UsageError, message: /unknown option "nx"/ };

/** `name` is a key with the value 1, a log with one record, and free as a lock. `lock` is another lock, and held. */
interface Stage {
  readonly cluster: Cluster;
  readonly client: Client;
  readonly name: string;
  readonly lock: LockHandle;
}

/** The options are `never`, so that they fit every parameter. */
type Call = (stage: Stage, options: never) => Promise<unknown>;

async function first(iterator: AsyncGenerator<unknown, void>): Promise<void> {
  await iterator.next();
  await iterator.return();
}

/** Returns the steps of a worker that has joined the queue, and its fencing token. */
async function joined({ client, name }: Stage, options?: never) {
  const steps = client.queues.steps(name, 'q');
  const { token } = await client.lock(steps.lock, { slots: 10 });
  await steps.join(token, options);
  return { steps, token };
}

async function claimed(stage: Stage, options?: never) {
  const { steps, token } = await joined(stage);
  const result = await steps.claim(token, options);
  if (result.type !== 'job') throw new Error(`the claim ended as ${result.type}`);
  return { steps, claim: result.claim };
}

const withOptions = (base: object, options: object): never => ({ ...base, ...options }) as never;
const BATCH = { follow: false };

const WITH_OPTIONS: Readonly<Record<string, Call>> = {
  'KeyValues.get': ({ client, name }, o) => client.kv.get(name, o),
  'KeyValues.put': ({ client, name }, o) => client.kv.put(name, '2', o),
  'KeyValues.add': ({ client, name }, o) => client.kv.add(name, 1, o),
  'KeyValues.delete': ({ client, name }, o) => client.kv.delete(name, o),
  'KeyValues.cas': ({ client, name }, o) => client.kv.cas(name, '1', '2', o),
  'KeyValues.touch': ({ client, name }, o) => client.kv.touch(name, 60_000, o),
  'KeyValues.snapshot': ({ client, name }, o) => client.kv.snapshot(name, o),
  'KeyValues.list': ({ client, name }, o) => first(client.kv.list(name, o)),
  'KeyValues.scan': ({ client, name }, o) => first(client.kv.scan(name, o)),
  'KeyValues.watch': ({ client, name }, o) => first(client.kv.watch(name, withOptions({ initial: true }, o))),
  'Client.logs.list': ({ client }, o) => client.logs.list(o),
  'Client.logs.create': ({ client, name }, o) => client.logs.create(`${name}.new`, o),
  'Client.logs.keep': ({ client, name }, o) => client.logs.keep(name, { bytes: null }, o),
  'Client.logs.delete': ({ client, name }, o) => client.logs.delete(name, o),
  'Client.logs.trim': ({ client, name }, o) => client.logs.trim(name, 1, o),
  'Client.locks.forceRelease': ({ client, lock }, o) => client.locks.forceRelease(lock.name, o),
  'Client.constructor': async ({ cluster, name }, o) =>
    new Client(
      withOptions(cluster.ports(new Life(name), { address: `10.2.0.1:${name.slice(4)}` }), o),
    ).close(),
  'Client.status': ({ client }, o) => client.status(o),
  'Client.lock': ({ client, name }, o) => client.lock(name, o),
  'Client.append': ({ client, name }, o) => client.append(name, 'x', o),
  'Client.appendAll': ({ client, name }, o) => client.appendAll(name, ['x'], o),
  'Client.write': ({ client, name }, o) => client.write([{ add: name }], o),
  'Client.newClientId': ({ client }, o) => client.newClientId(o),
  'Client.read': ({ client, name }, o) => client.read(name, o),
  'Client.tail': ({ client, name }, o) => first(client.tail(name, o)),
  'LockHandle.reenter': ({ lock }, o) => lock.reenter(o),
  'LockHandle.release': ({ lock }, o) => lock.release(o),
  'Leases.acquire': ({ client, name }, o) => client.leases.acquire(name, o),
  async 'Leases.renew'({ client, name }, o: { token?: unknown }) {
    const { lease, token } = await client.leases.acquire(name);
    await client.leases.renew(lease, withOptions(o, o.token === undefined ? {} : { token }));
  },
  'Elections.campaign': ({ client, name }, o) => client.elections.campaign(name, 'v', o),
  'Elections.observe': ({ client, name }, o) => first(client.elections.observe(name, o)),
  'Services.register': ({ client, name }, o) => client.services.register(name, 'address', o),
  'Services.watch': ({ client, name }, o) => first(client.services.watch(name, o)),
  'Consumers.seek': ({ client, name }, o) => client.consumers.seek(name, 'c', 0, o),
  'Consumers.consume': ({ client, name }, o) =>
    client.consumers.consume(name, 'c', () => {}, withOptions(BATCH, o)),
  'Queues.work': ({ client, name }, o) => client.queues.work(name, 'q', () => {}, withOptions(BATCH, o)),
  async 'Queues.wait'({ client, name }, o) {
    await client.queues.work(name, 'q', () => {}, BATCH);
    await client.queues.wait(name, 'q', o);
  },
  'Queues.list': ({ client, name }, o) => client.queues.list(name, o),
  'QueueSteps.join': joined,
  'QueueSteps.claim': claimed,
  'QueueSteps.complete': (stage, o) =>
    claimed(stage).then(({ steps, claim }) => steps.complete(claim, [], o)),
  'QueueSteps.fail': (stage, o) => claimed(stage).then(({ steps, claim }) => steps.fail(claim, o)),
  'Jobs.once': ({ client, name }, o: object) =>
    client.jobs.once(name, withOptions('everyMonths' in o ? {} : { everyMs: 60_000 }, o), () => {}),
};

const HOST = { name: 'pi1', now: () => Date.UTC(2030, 0, 15) };

const each = (names: string, value: unknown) =>
  Object.fromEntries(names.split(' ').map((name) => [name, value]));

/** A valid value of each option that needs no other one. */
const VALUES: Readonly<Record<string, unknown>> = {
  ...each(
    'stale initial latest shared try autoRenew durable once everyMember detectStalls keepLifetime',
    true,
  ),
  ...each('atMostOnce finishesWork confirm reserve times backdate reverse', true),
  ...each('ttlMs waitMs timeoutMs timeLimitMs retryDelayMs overdueAfterMs everyMs upToToken', 60_000),
  ...each('last limit batch to slots concurrency attempts everyMonths exitCode failures', 1),
  ...each('since until slot time', 0),
  ...each('holder sender node name guard error', 'word'),
  ...each('onProgress onOutage onGap onQueued onFailure onParked onBatch onDoubt onUntimed', () => {}),
  onTimesDropped() {},
  ...each('signal stop', new AbortController().signal),
  follow: false,
  mode: 'shared',
  keys: [],
  keep: { bytes: 1_000, ageMs: 60_000 },
  lease: 'a'.repeat(32),
  timeZone: 'Europe/Berlin',
  host: HOST,
  logger: { log() {} },
  lookUp: async () => [],
};

/** Returns valid options that include `option`. */
async function optionsWith(option: string, path: string, { client, name, lock }: Stage): Promise<object> {
  if (option in VALUES) return { [option]: VALUES[option] };
  switch (option) {
    case 'lock':
      return { lock };
    case 'lockPerBatch':
      return { lock: name, lockPerBatch: true };
    case 'bound':
      return { lock, bound: true };
    case 'token':
      return { token: { lock: lock.name, token: lock.token } };
    case 'idempotencyKey':
      return { idempotencyKey: name };
    case 'clientId':
    case 'sequence':
      return { clientId: await client.newClientId(), sequence: 1 };
    case 'ifRevision':
      return { ifRevision: (await client.kv.get(name))?.revision };
    case 'from':
      return { from: /consume|work|join/.test(path) ? 'start' : 0 };
    // The constructor always gets these.
    case 'endpoint':
    case 'clock':
    case 'entropy':
    case 'servers':
      return {};
    default:
      throw new Error(`Add a valid value of the option ${option} to VALUES`);
  }
}

/** Runs `scenario` in a simulated cluster. Each call of its argument sets a new stage. */
function onStages(scenario: (next: () => Promise<Stage>) => Promise<void>): Promise<void> {
  return inCluster(({ cluster }) => {
    const { client } = cluster.connect({ host: HOST });
    let count = 0;
    return scenario(async () => {
      const name = `name${++count}`;
      await client.logs.create(name);
      await client.write([
        { put: name, value: '1' },
        { append: name, data: 'x' },
      ]);
      return { cluster, client, name, lock: await client.lock(`${name}.held`, { ttlMs: 600_000 }) };
    });
  });
}

/** Unlike `t.throwsAsync`, it continues in the same simulated event. */
async function refuses(t: ExecutionContext, call: Promise<unknown>, path: string): Promise<void> {
  const error = await call.then(
    () => null,
    (thrown: unknown) => thrown,
  );
  t.true(error instanceof UsageError && UNKNOWN.message.test(error.message), `${path}: ${error}`);
}

for (const [path, call] of Object.entries(WITH_OPTIONS)) {
  test.serial(`${path} accepts each declared option and an undefined one, and refuses another`, (t) =>
    onStages(async (next) => {
      const declared = DECLARED.get(path) ?? [];
      t.not(declared.length, 0);
      for (const option of declared) {
        const stage = await next();
        await call(stage, (await optionsWith(option, path, stage)) as never);
      }
      await call(await next(), { nx: undefined } as never);
      await refuses(t, call(await next(), { nx: true } as never), path);
    }),
  );
}

/** Calls `method` with these arguments, which may be more than it declares. */
async function invoke<T extends object>(target: T, method: keyof T, ...values: unknown[]): Promise<void> {
  const result = Reflect.apply(target[method] as () => unknown, target, values);
  await (result instanceof Object && Symbol.asyncIterator in result
    ? first(result as AsyncGenerator<unknown, void>)
    : result);
}

const NX = { nx: true };
const LEASE = 'a'.repeat(32);

/** Each passes options after the last parameter. */
const WITHOUT_OPTIONS: Readonly<Record<string, (stage: Stage) => Promise<unknown>>> = {
  'KeyValues.ttl': ({ client }) => invoke(client.kv, 'ttl', 'k', NX),
  'KeyValues.history': ({ client }) => invoke(client.kv, 'history', 'k', NX),
  'KeyValues.page': ({ client }) => invoke(client.kv, 'page', '', '', 1, NX),
  'Client.locks.list': ({ client }) => invoke(client.locks, 'list', 1, NX),
  'Client.locks.find': ({ client }) => invoke(client.locks, 'find', 'a', NX),
  'Client.locks.findMany': ({ client }) => invoke(client.locks, 'findMany', ['a'], NX),
  'Client.locks.incidents': ({ client }) => invoke(client.locks, 'incidents', 0, NX),
  'Client.members.add': ({ client }) => invoke(client.members, 'add', 'n4', '', NX),
  'Client.members.remove': ({ client }) => invoke(client.members, 'remove', 'n3', NX),
  'Client.members.transferLeader': ({ client }) => invoke(client.members, 'transferLeader', '', NX),
  'Client.members.raiseVersion': ({ client }) => invoke(client.members, 'raiseVersion', NX),
  'Client.faults.add': ({ client }) => invoke(client.faults, 'add', 'id', 1, {}, NX),
  'Client.faults.clear': ({ client }) => invoke(client.faults, 'clear', '', NX),
  'Client.faults.list': ({ client }) => invoke(client.faults, 'list', NX),
  'Client.ping': ({ client }) => invoke(client, 'ping', NX),
  'Client.checkDisks': ({ client }) => invoke(client, 'checkDisks', NX),
  'Client.raftNotes': ({ client }) => invoke(client, 'raftNotes', 0, NX),
  'Client.state': ({ client }) => invoke(client, 'state', NX),
  'Client.recordsOf': ({ client }) => invoke(client, 'recordsOf', 1, { id: 1, from: 0 }, NX),
  'Client.timedRecordsOf': ({ client }) => invoke(client, 'timedRecordsOf', 1, { id: 1, from: 0 }, NX),
  'Leases.release': ({ client }) => invoke(client.leases, 'release', LEASE, NX),
  'Leases.releaseUnlessRenewed': ({ client }) => invoke(client.leases, 'releaseUnlessRenewed', LEASE, 1, NX),
  'Elections.proclaim': ({ client, lock }) => invoke(client.elections, 'proclaim', lock, 'v', NX),
  'Elections.leader': ({ client }) => invoke(client.elections, 'leader', 'a', NX),
  'Elections.list': ({ client }) => invoke(client.elections, 'list', NX),
  'Leadership.proclaim': async ({ client, name }) =>
    invoke(await client.elections.campaign(name, 'v'), 'proclaim', 'v', NX),
  'Leadership.resign': async ({ client, name }) =>
    invoke(await client.elections.campaign(name, 'v'), 'resign', NX),
  'Services.list': ({ client }) => invoke(client.services, 'list', 'a', NX),
  'Consumers.list': ({ client }) => invoke(client.consumers, 'list', 'a', NX),
  'Consumers.delete': ({ client }) => invoke(client.consumers, 'delete', 'a', 'c', NX),
  // A refused commit fails the record, even if the handler ignores the error.
  'ConsumerContext.commit': ({ client, name }) =>
    client.consumers.consume(
      name,
      'c',
      (_, context) => invoke(context, 'commit', [], NX).catch(() => {}),
      BATCH,
    ),
  async 'WorkContext.commit'({ client, name }) {
    let commit: Promise<void> | undefined;
    await client.queues.work(name, 'q', (_, context) => (commit = invoke(context, 'commit', [], NX)), {
      ...BATCH,
      attempts: 1,
    });
    await commit;
  },
  'Queues.steps': ({ client }) => invoke(client.queues, 'steps', 'a', 'q', NX),
  'Queues.parked': ({ client }) => invoke(client.queues, 'parked', 'a', 'q', NX),
  'Queues.retry': ({ client }) => invoke(client.queues, 'retry', 'a', 'q', 'all', NX),
  'Queues.drop': ({ client }) => invoke(client.queues, 'drop', 'a', 'q', 'all', NX),
  'Queues.delete': ({ client }) => invoke(client.queues, 'delete', 'a', 'q', NX),
  'QueueSteps.giveBack': ({ client }) => invoke(client.queues.steps('a', 'q'), 'giveBack', '', NX),
  'QueueSteps.unclaim': ({ client }) => invoke(client.queues.steps('a', 'q'), 'unclaim', '', NX),
  'QueueSteps.leave': ({ client }) => invoke(client.queues.steps('a', 'q'), 'leave', 1, NX),
  'Jobs.list': ({ client }) => invoke(client.jobs, 'list', NX),
  'Jobs.delete': ({ client }) => invoke(client.jobs, 'delete', 'a', NX),
  RPC_init: () => invoke(rpc, 'RPC_init', null, 0, 0, '', NX),
  RPC_lock_acquire: () => invoke(rpc, 'RPC_lock_acquire', null, NX),
  RPC_append_file: () => invoke(rpc, 'RPC_append_file', null, 'a', 'x', NX),
  RPC_lock_release: () => invoke(rpc, 'RPC_lock_release', null, NX),
};

test.serial('a call that has no options refuses any', (t) =>
  onStages(async (next) => {
    for (const [path, call] of Object.entries(WITHOUT_OPTIONS)) await refuses(t, call(await next()), path);
  }),
);

test.serial('kv.ttl and queues.list can be passed to map', (t) =>
  onStages(async (next) => {
    const [{ client, name }, other] = [await next(), await next()];
    const { kv, queues } = client;
    const names = [name, other.name];
    await queues.work(other.name, 'q', () => {}, BATCH);
    t.deepEqual(await Promise.all(names.map(kv.ttl.bind(kv))), [null, null]);
    t.deepEqual(
      (await Promise.all(names.map(queues.list.bind(queues)))).map(({ length }) => length),
      [0, 1],
    );
  }),
);

const ENTRY_POINTS = [
  'connect',
  'RpcConnection.constructor',
  'startServer',
  'TestServer.connect',
  'TestServer.revokeLock',
  'TestServer.disconnect',
];

test.serial(
  'the entry points accept each declared option and an undefined one, and refuse another',
  async (t) => {
    await t.throwsAsync(startServer(NX as never), UNKNOWN);
    await using server = await startServer({ gateway: false, nx: undefined } as never);
    await t.throwsAsync(invoke(server, 'revokeLock', 'a', NX), UNKNOWN);
    await t.throwsAsync(invoke(server, 'disconnect', NX), UNKNOWN);
    const values: Readonly<Record<string, unknown>> = {
      ...VALUES,
      ...server.options,
      ...each('observer gateway', false),
      // These exclude `insecure`. library.integration.ts connects with them.
      ...each('key keyFile', undefined),
      localAddress: '127.0.0.1:0',
      loseArriving: () => false,
      profile: 'default',
    };
    const opens: Readonly<Record<string, (options: never) => Promise<unknown>>> = {
      connect: async (options) => (await connect(options)).close(),
      'TestServer.connect': (options) => server.connect(options),
      'RpcConnection.constructor': async (options) => new rpc.RpcConnection(options),
    };
    for (const [path, open] of Object.entries(opens)) {
      const declared = DECLARED.get(path) ?? [];
      t.deepEqual(
        declared.filter((name) => !(name in values)),
        [],
      );
      const all = Object.fromEntries(declared.map((name) => [name, values[name]]));
      await open(withOptions(all, { nx: undefined }));
      await t.throwsAsync(open(withOptions(all, NX)), UNKNOWN);
    }
  },
);

/** These are internal, send no request, or clean up, which must work whatever the caller of a listener passes to them. */
const EXEMPT =
  /^(Clock|Timer|Logger|RpcConnection\.calls|Client\.outerTokens)\.|\.(constructor|toJSON|tokenOf|onRenewed|close|deregister|stop|reconnect)$|^(RPC_close|codeRow|faultProblem|is\w+Fault|afterDoubt)$/;

test('every public call has a row', (t) => {
  const tested = [...Object.keys(WITH_OPTIONS), ...Object.keys(WITHOUT_OPTIONS), ...ENTRY_POINTS];
  t.deepEqual(
    [...DECLARED.keys()].filter((path) => !tested.includes(path) && !EXEMPT.test(path)),
    [],
  );
});
