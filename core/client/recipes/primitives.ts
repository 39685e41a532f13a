/** The calls of the client on which the recipes are built. */

import type { Clock } from '../../base/ports.ts';
import type { ListedLog, ReadResult } from '../data/append-log.ts';
import type { KeyValues } from '../data/kv.ts';
import type { LogRecord } from '../data/log-record.ts';
import type { LockHandle } from '../lock/lock.ts';
import type {
  ListOptions,
  LockOptions,
  ReadOptions,
  TailOptions,
  Write,
  WriteOptions,
} from '../options/types.ts';

export interface Primitives {
  readonly clock: Clock;
  readonly kv: KeyValues;
  readonly logs: { list(options?: ListOptions): Promise<ListedLog[]> };
  lock(name: string, options?: LockOptions): Promise<LockHandle>;
  write(writes: readonly Write[], options?: WriteOptions): Promise<{ readonly results: readonly number[] }>;
  read(log: string, options?: ReadOptions): Promise<ReadResult>;
  tail(log: string, options?: TailOptions): AsyncGenerator<LogRecord, void, undefined>;
}
