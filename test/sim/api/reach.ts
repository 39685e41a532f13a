// Measures the coverage of the API simulation: library calls and options, request types, and rejection reasons.

import { readdirSync, readFileSync } from 'node:fs';
import { fieldsOf, VERB_NAMES } from '#core/client/options/verbs.ts';
import type { Endpoint } from '#core/transport/interface.ts';
import { decodeRequest, decodeResponse } from '#core/wire/client-codec.ts';
import { runApiSeed } from '#sim/cli/run-seed.ts';

const WRITE = ['WriteOptions'];
const PUT = ['WriteOptions', 'PutOptions'];

/** The interfaces of each call's options. */
const OPTIONS: Readonly<Record<string, readonly string[]>> = {
  'client.append': ['AppendOptions'],
  'client.appendAll': ['AppendAllOptions'],
  'client.write': WRITE,
  'client.read': ['ReadOptions'],
  'client.tail': ['TailOptions'],
  'client.lock': ['LockOptions'],
  'client.status': ['StatusOptions'],
  'client.newClientId': ['SenderOptions'],
  'client.kv.put': PUT,
  'client.kv.cas': PUT,
  'client.kv.add': PUT,
  'client.kv.delete': ['WriteOptions', 'RevisionOptions'],
  'client.kv.touch': ['WriteOptions', 'RevisionOptions'],
  'client.kv.get': ['ListOptions'],
  'client.kv.list': ['SnapshotOptions'],
  'client.kv.snapshot': ['SnapshotOptions'],
  'client.kv.watch': ['WatchOptions'],
  'client.logs.list': ['ListLogsOptions'],
  'client.logs.create': ['CreateLogOptions'],
  'client.logs.keep': ['KeepOptions', 'OnceOptions'],
  'client.logs.delete': ['OnceOptions'],
  'client.logs.trim': ['OnceOptions'],
  'client.leases.acquire': ['LeaseOptions'],
  'client.leases.renew': ['RenewOptions'],
  'handle.reenter': ['ReenterOptions'],
  'handle.release': ['ReleaseOptions'],
};

/**
 * Only the commands use the outer tokens. The recipes only combine other calls, and have their own simulation
 * (`npm run sim -- --recipes`).
 */
const UNCOVERED_PARTS = ['clock', 'outerTokens', 'elections', 'services', 'consumers', 'queues', 'jobs'];

/** The object behind `client.logs` has these methods for the consumers. Its type omits them, so they are not calls. */
const INTERNAL_METHODS = ['client.logs.batches'];

const CLIENT = new URL('../../../core/client/', import.meta.url);
const SOURCE = readdirSync(CLIENT, { recursive: true, encoding: 'utf8' })
  .filter((name) => name.endsWith('.ts'))
  .map((name) => readFileSync(new URL(name, CLIENT), 'utf8'))
  .join('\n');

/** The fields and methods of an interface in core/client, including those that it inherits. */
function membersOf(name: string, pattern = /^ {2}readonly (\w+)\??:/gm): string[] {
  const found = new RegExp(
    `^export interface ${name}(?: extends ([\\w, ]+))? \\{(?:\\}|(.*?)^\\})`,
    'ms',
  ).exec(SOURCE);
  if (found === null) throw new Error(`core/client has no interface ${name}`);
  const [, parents, body = ''] = found;
  const inherited = parents?.split(', ').flatMap((parent) => membersOf(parent, pattern)) ?? [];
  return [...inherited, ...Array.from(body.matchAll(pattern), ([, member]) => member as string)];
}

type Api = Record<string | symbol, unknown>;

function methodsOf(api: object): (string | symbol)[] {
  const owner =
    Object.getPrototypeOf(api) === Object.prototype ? api : (Object.getPrototypeOf(api) as object);
  const isMethod = (key: string | symbol): boolean =>
    typeof Object.getOwnPropertyDescriptor(owner, key)?.value === 'function';
  return Reflect.ownKeys(owner).filter((key) => key !== 'constructor' && isMethod(key));
}

interface Search {
  readonly seedsMin: number;
  readonly seedsMax: number;
  readonly isUseful?: (seed: number) => boolean;
  /** Called before each seed that runs. */
  readonly onSeed?: () => void;
}

export class Coverage {
  /** Each call of the library as `client.kv.put`, and each option as `client.kv.put ttlMs`. */
  readonly offered = new Set<string>([
    ...Object.entries(OPTIONS).flatMap(([call, types]) =>
      types.flatMap((type) => membersOf(type).map((option) => `${call} ${option}`)),
    ),
    ...VERB_NAMES.flatMap((verb) => [verb, ...fieldsOf(verb)].map((field) => `client.write ${field}`)),
  ]);
  /** The same for what was used, with `request TYPE`, `operation TYPE` and `reason REASON`. */
  readonly reached = new Set<string>();
  readonly observer = {
    onApi: (name: string, api: object) => this.#spy(name, api as Api),
    onClientEndpoint: (endpoint: Endpoint) => this.#listen(endpoint),
  };

  /** Runs seeds from 1 on until `missing` returns nothing, and at least `seedsMin`. Returns the last seed. */
  async run(
    missing: () => readonly string[],
    { seedsMin, seedsMax, isUseful, onSeed }: Search,
  ): Promise<number> {
    let seed = 0;
    while (seed < seedsMin || (seed < seedsMax && missing().length > 0)) {
      seed += 1;
      if (isUseful?.(seed) === false) continue;
      onSeed?.();
      const { failure } = await runApiSeed(seed, { observer: this.observer });
      if (failure !== null) throw new Error(`npm run sim -- --api --seed ${seed} fails ${failure}`);
    }
    return seed;
  }

  #spy(name: string, api: Api, methods = methodsOf(api)): void {
    if (name === 'client')
      for (const [part, value] of Object.entries(api))
        if (!UNCOVERED_PARTS.includes(part)) this.#spy(`client.${part}`, value as Api);
    for (const method of methods) {
      const call = `${name}.${typeof method === 'symbol' ? method.description : method}`;
      if (INTERNAL_METHODS.includes(call)) continue;
      const original = api[method] as (...args: unknown[]) => unknown;
      this.offered.add(call);
      api[method] = (...args: unknown[]): unknown => {
        this.reached.add(call);
        for (const options of args.flat()) {
          if (options?.constructor !== Object) continue;
          for (const [option, value] of Object.entries(options))
            if (value !== undefined) this.reached.add(`${call} ${option}`);
        }
        const result = original.apply(api, args);
        // This callback runs before the caller gets the handle, and does not delay it.
        if (call === 'client.lock')
          (result as Promise<Api>).then(
            (handle) => this.#spy('handle', handle, HANDLE),
            () => {},
          );
        return result;
      };
    }
  }

  #listen(endpoint: Endpoint): void {
    const send = endpoint.send.bind(endpoint);
    const onMessage = endpoint.onMessage.bind(endpoint);
    endpoint.send = (to, message, onOver) => {
      const request = decodeRequest(message);
      const body = request.ok ? request.value.body : null;
      this.reached.add(`request ${body?.type}`);
      if (body?.type === 'operation') this.reached.add(`operation ${body.operation.type}`);
      return send(to, message, onOver);
    };
    endpoint.onMessage = (handler) =>
      onMessage((from, message) => {
        const response = decodeResponse(message);
        const body = response.ok ? response.value.body : null;
        if (body?.type === 'refused') this.reached.add(`reason ${body.reason}`);
        if (body?.type === 'answer') this.reached.add(`reason ${body.answer.reason}`);
        handler(from, message);
      });
  }
}

const HANDLE = [...membersOf('LockHandle', /^ {2}(\w+)\(/gm), Symbol.asyncDispose];
