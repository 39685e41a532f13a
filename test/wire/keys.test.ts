// Key derivation and the key file format.

import test from 'ava';
import { hex } from '#core/base/bytes.ts';
import { Prng } from '#core/base/prng.ts';
import { nodeCrypto } from '#core/node/crypto.ts';
import {
  clientKeyRing,
  deriveKey,
  formatKeyFile,
  helloKey,
  type Key,
  newClusterKey,
  parseKeyFile,
  serverKeyRing,
  trafficKey,
} from '#core/wire/keys.ts';

const crypto = nodeCrypto;
const CLUSTER = newClusterKey(new Prng(1));
const CLIENT = deriveKey({ crypto, key: CLUSTER, role: 'client' }) as Key;
const OBSERVER = deriveKey({ crypto, key: CLUSTER, role: 'observer' }) as Key;

test('deriveKey: derives distinct client and observer keys from the cluster key, the same ones each time', (t) => {
  t.deepEqual(deriveKey({ crypto, key: CLUSTER, role: 'client' }), CLIENT);
  t.is(new Set([CLUSTER, CLIENT, OBSERVER].map((key) => hex(key.bytes))).size, 3);
});

test('deriveKey: client and observer keys derive neither the cluster key nor each other', (t) => {
  t.is(
    deriveKey({ crypto, key: CLIENT, role: 'cluster' }),
    'cluster keys cannot be derived from client keys',
  );
  t.is(
    deriveKey({ crypto, key: CLIENT, role: 'observer' }),
    'observer keys cannot be derived from client keys',
  );
  t.is(
    deriveKey({ crypto, key: OBSERVER, role: 'client' }),
    'client keys cannot be derived from observer keys',
  );
  t.is(deriveKey({ crypto, key: CLIENT, role: 'client' }), CLIENT);
});

test('serverKeyRing: holds all classes, the current key before the previous one', (t) => {
  const previous = newClusterKey(new Prng(2));
  const ring = serverKeyRing(crypto, CLUSTER, previous);
  t.is(ring.sends, 'peer');
  t.deepEqual([...ring.classKeys.keys()], ['peer', 'client', 'observer', 'gateway']);
  t.deepEqual(ring.classKeys.get('client'), [
    CLIENT.bytes,
    (deriveKey({ crypto, key: previous, role: 'client' }) as Key).bytes,
  ]);
});

test('clientKeyRing: accepts the cluster key as a client key, and an observer key only as an observer key', (t) => {
  t.deepEqual(clientKeyRing(crypto, CLUSTER), clientKeyRing(crypto, CLIENT));
  t.is(clientKeyRing(crypto, OBSERVER).sends, 'observer');
  t.deepEqual([...clientKeyRing(crypto, CLIENT).classKeys.keys()], ['client']);
});

test('trafficKey: differs by class key, class, cluster, sender, receiver and direction', (t) => {
  const prng = new Prng(3);
  const base = {
    crypto,
    classKey: CLIENT.bytes,
    keyClass: 'client',
    clusterId: prng.bytes(16),
    sender: prng.bytes(16),
    receiver: prng.bytes(16),
  } as const;
  const keys = [
    base,
    { ...base, classKey: OBSERVER.bytes },
    { ...base, keyClass: 'observer' as const },
    { ...base, clusterId: prng.bytes(16) },
    { ...base, sender: prng.bytes(16) },
    { ...base, receiver: prng.bytes(16) },
    { ...base, sender: base.receiver, receiver: base.sender },
  ].map((options) => hex(trafficKey(options)));
  const others = [helloKey(crypto, CLIENT.bytes), CLIENT.bytes].map(hex);
  t.is(new Set([...keys, ...others]).size, keys.length + 2, 'the hello key differs too');
});

test('parseKeyFile: round-trips with formatKeyFile, ignoring comments and line endings', (t) => {
  for (const key of [CLUSTER, CLIENT, OBSERVER]) {
    const text = formatKeyFile(key);
    t.true(text.startsWith('# '));
    t.deepEqual(parseKeyFile(text), key);
    t.deepEqual(parseKeyFile(`# mine\r\n\r\n${text.replaceAll('\n', '\r\n')}# end`), key);
  }
});

test('parseKeyFile: reports the problem without quoting the key', (t) => {
  const digits = hex(CLUSTER.bytes);
  const wrong: [string, RegExp][] = [
    ['', /empty/],
    [' \n\n', /empty/],
    ['# only a comment\n', /not a bramble key file/],
    ['-----BEGIN PRIVATE KEY-----\nabc\n', /not a bramble key file/],
    [digits, /not a bramble key file/],
    [`bramble-key 2 cluster ${digits}`, /unsupported key file version/],
    [`bramble-key 1 peer ${digits}`, /unknown role/],
    ['bramble-key 1 cluster', /malformed key line/],
    [`bramble-key 1 cluster ${digits.slice(1)}`, /64 hexadecimal digits/],
    [`bramble-key 1 cluster ${digits}00`, /64 hexadecimal digits/],
    [`bramble-key 1 cluster ${digits.slice(1)}g`, /64 hexadecimal digits/],
    [`${formatKeyFile(CLUSTER)}${formatKeyFile(CLIENT)}`, /expected 1 line .* found 2/],
  ];
  for (const [text, expected] of wrong) {
    const problem = parseKeyFile(text);
    t.regex(problem as string, expected);
    t.false((problem as string).includes(digits.slice(1, 20)));
  }
});
