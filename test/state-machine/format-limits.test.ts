// A limit that the state machine reads decides which state an entry leads to. Two programs that write the same cluster
// version must therefore agree on it, or their replicas diverge. To change one, add a cluster version with a new
// constant and a new command, and list the constant under that version.

import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { REASONS } from '#core/base/codes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import * as limits from '#core/base/limits.ts';

/** Never edit the row of a released version. Version 4 has the values of commit f2b6ee89. */
const FORMAT = {
  4: {
    BATCH_WRITES_MAX: 128,
    COUNTER_MAX: 9_007_199_254_740_991,
    FILES_LOCK: 'files',
    IDEMPOTENCY_TABLE_BYTES_MAX: 67_108_864,
    CACHED_RESULT_BYTES: 200,
    CACHED_RESULT_TTL_MS: 600_000,
    CACHED_RESULT_BYTES_PER_WRITE: 8,
    GRANTS_PER_SESSION_MAX: 10_000,
    HOLDERS_MAX: 500_000,
    IDEMPOTENCY_KEY_PATTERN: /^[\x20-\x7e]{1,255}$/,
    KEYS_MAX: 100_000,
    KEY_PATTERN: /^[^\p{Cc}\p{Zl}\p{Zp}\p{Cs}[\]]{1,128}$/u,
    KV_CHANGES_BYTES_MAX: 16_777_216,
    KV_CHANGES_KEPT: 4_096,
    LOGS_MAX: 10_000,
    LOG_MARKS_MAX: 11,
    LOG_MARKS_PER_AGE: 4,
    NAME_PATTERN: /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/,
    RECORD_BYTES_MAX: 1_048_576,
    RECORD_BYTES_MIN: 1,
    SESSIONS_MAX: 10_000,
    SESSION_SLOTS_MAX: 40_000,
    SESSION_WINDOW: 32,
    SLOTS_MAX: 1_000,
    TTL_MAX_MS: 3_600_000,
    VALUES_BYTES_MAX: 205_000_000,
    VALUE_BYTES_MAX: 65_536,
    WAITERS_PER_LOCK_MAX: 10_000,
  },
  5: {
    CLIENT_IDS_MAX: 20_000,
    CLIENT_ID_KEPT_MS: 600_000,
    KEYS_EXPIRED_AT_ONCE: 512,
    KEY_TTL_MAX_MS: 31_536_000_000,
    LEASES_MAX: 10_000,
    LOCK_NAME_PATTERN: /^[A-Za-z0-9_:/-][A-Za-z0-9._:/-]{0,63}$/,
    SEQUENCE_WINDOW: 8,
  },
  6: { TIME_SPANS_MAX: 32, BATCH_RECORDS_MAX: 1_024 },
  7: {
    RECORD_TIME_AHEAD_MS_MAX: 3_600_000,
    TIME_BLOCKS_MAX: 8_192,
    TIME_BLOCK_RECORDS: 2_048,
    TIME_HOLES_MAX: 8,
    UNDATED_WAIT_MS_MAX: 1_000,
  },
};

/** These only shape the response to a read. */
const READ_ONLY = ['PAGE_BYTES_MAX'];

function limitsReadByStateMachine(): string[] {
  const folder = fileURLToPath(new URL('../../core/state-machine', import.meta.url));
  const sources = globSync(`${folder}/**/*.ts`).map((file) => readFileSync(file, 'utf8'));
  const imports = sources.join('\n').matchAll(/import ([^;]*) from '[./]*base\/limits\.ts'/g);
  return [...imports]
    .flatMap(([, names]) => names?.match(/[\w*]+/g) ?? [])
    .filter((name) => !READ_ONLY.includes(name));
}

test('each limit that the state machine reads has the value of the cluster version that introduced it', (t) => {
  const values = new Map(Object.entries(limits));
  const current = limitsReadByStateMachine().map((name) => [name, values.get(name)]);
  t.deepEqual(Object.fromEntries(current), Object.assign({}, ...Object.values(FORMAT)));
  t.is(Math.max(...Object.keys(FORMAT).map(Number)), CLUSTER_VERSION);
});

test('the reasons of version 4 keep their indexes, which snapshots store', (t) => {
  t.is(crc32c(Buffer.from(REASONS.slice(0, 63).join())), 1210888880);
});
