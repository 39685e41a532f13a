/**
 * Loads a second instance of the simulator and of the code under test, in which the limits are scaled down. A seed then
 * fills a table, a page or a disk with a few requests. No file changes: the values are replaced while a module loads.
 */

import { registerHooks } from 'node:module';

const URL_SUFFIX = '?small-limits';

/** Sizes are mostly 1/128 of the real ones, so they keep their ratios. */
export const SMALL_LIMITS: Readonly<Record<string, number>> = {
  RECORD_BYTES_MAX: 8_192,
  VALUE_BYTES_MAX: 3_000,
  VALUES_BYTES_MAX: 24_000,
  KEYS_MAX: 24,
  LOGS_MAX: 8,
  SESSIONS_MAX: 24,
  LEASES_MAX: 24,
  CLIENT_IDS_MAX: 4,
  FAULTS_MAX: 2,
  LONG_POLLS_MAX: 1,
  GRANTS_PER_SESSION_MAX: 8,
  // If scaled like GRANTS_PER_SESSION_MAX, this would be less than the number of requests that a client has in flight.
  SESSION_SLOTS_MAX: 1_000,
  WAITERS_PER_LOCK_MAX: 6,
  IDEMPOTENCY_TABLE_BYTES_MAX: 6_000,
  KV_CHANGES_KEPT: 16,
  KV_CHANGES_BYTES_MAX: 16_384,
  PAGE_BYTES_MAX: 256,
  TIME_BLOCK_RECORDS: 3,
  LOG_SEGMENT_BYTES_MAX: 524_288,
  PIECE_BYTES_MAX: 65_536,
  APPEND_BYTES_MAX: 4_096,
  DOUBLED_BYTES_MAX: 4_096,
  SESSION_TIMEOUT_MS: 3_000,
  KEEP_ALIVE_MS: 1_000,
  UNPERSISTED_BYTES_MAX: 131_072,
  BATCH_BYTES_MAX: 32_768,
  SEGMENT_BYTES: 131_072,
  PREALLOCATE_BYTES: 1_024,
  PREALLOCATE_RECORD_BYTES_MAX: 256,
  SNAPSHOT_AFTER_BYTES: 524_288,
  SNAPSHOT_FREES_BYTES_MIN: 8_192,
  SNAPSHOT_PART_BYTES: 2_048,
  RESERVE_BYTES_MAX: 65_536,
  RESERVE_STEP_BYTES: 512,
  FILE_CHUNK_BYTES: 8_192,
  RECORDS_SYNC_BYTES: 8_192,
};

const LIMIT_DEFINITION = new RegExp(`^export const (${Object.keys(SMALL_LIMITS).join('|')}) = [^;]+;`, 'gm');

/** Runs an import. The module and everything that it imports are loaded again, with small limits. */
export async function withSmallLimits<T>(load: () => Promise<T>): Promise<T> {
  const missing = new Set(Object.keys(SMALL_LIMITS));
  let isFirst = true;
  const hooks = registerHooks({
    resolve(specifier, context, next) {
      const resolved = next(specifier, context);
      const isSmall = isFirst || context.parentURL?.endsWith(URL_SUFFIX) === true;
      isFirst = false;
      return isSmall ? { ...resolved, url: resolved.url + URL_SUFFIX } : resolved;
    },
    load(location, context, next) {
      const loaded = next(location, context);
      if (!location.endsWith(URL_SUFFIX)) return loaded;
      // Pad the replacement to the original length, because coverage reports rely on source positions.
      const source = String(loaded.source).replace(LIMIT_DEFINITION, (definition, name: string) => {
        missing.delete(name);
        return `export const ${name}=${SMALL_LIMITS[name]};`.padEnd(definition.length);
      });
      return { ...loaded, source };
    },
  });
  const module = await load().finally(() => hooks.deregister());
  if (missing.size > 0) throw new Error(`Cannot scale down ${[...missing].join(', ')}: no module defines it`);
  return module;
}
