/**
 * The building blocks of the wire formats. A codec states a layout once, for both directions, and the compiler checks it
 * against the message's type.
 *
 * Invariants:
 * - Fields are encoded in the order in which their codecs are listed, so reordering them changes the format.
 * - `read` throws only DecodeError, and every string and list has a limit.
 */

import { assert } from '../base/assert.ts';
import type { Reader, Writer } from '../base/bytes.ts';
import {
  BATCH_RECORDS_MAX,
  DECODED_NAME_BYTES_MAX,
  DECODED_VALUE_BYTES_MAX,
  MESSAGE_BYTES_MAX,
  PAGE_RECORDS_MAX,
  RECORD_TIME_MS_MAX,
} from '../base/limits.ts';

/** The first byte of every message is its family. The sender's key class determines which families it may send. */
export const MESSAGE_FAMILIES = { clientRequest: 1, clientResponse: 2, raft: 3, peer: 4 } as const;

export interface Codec<T> {
  write(writer: Writer, value: T): void;
  read(reader: Reader): T;
  readonly isTrailing?: true;
}

export const U32: Codec<number> = {
  write: (writer, value) => writer.u32(value),
  read: (reader) => reader.u32(),
};
export const VARINT: Codec<number> = {
  write: (writer, value) => writer.varint(value),
  read: (reader) => reader.varint(),
};
export const BOOL: Codec<boolean> = {
  write: (writer, value) => writer.bool(value),
  read: (reader) => reader.bool(),
};

/** A negative flag and the absolute value. */
export const SIGNED: Codec<number> = {
  write: (writer, value) => writer.bool(value < 0).varint(Math.abs(value)),
  read(reader) {
    const isNegative = reader.bool();
    const absolute = reader.varint();
    if (isNegative && absolute === 0) return reader.fail('a negative zero');
    return isNegative ? -absolute : absolute;
  },
};

/** A status has over a hundred floats, and a DataView for each would cost more than the rest of it. */
const floatBytes = new Uint8Array(8);
const floatView = new DataView(floatBytes.buffer);

/** A measurement, as a finite 64-bit float. Replicated state never uses floats, only integers. */
export const FLOAT: Codec<number> = {
  write(writer, value) {
    assert(Number.isFinite(value), () => `not a finite number: ${value}`);
    floatView.setFloat64(0, value, true);
    writer.raw(floatBytes);
  },
  read(reader) {
    for (let at = 0; at < 8; at++) floatBytes[at] = reader.u8();
    const value = floatView.getFloat64(0, true);
    return Number.isFinite(value) ? value : reader.fail('not a finite number');
  },
};

export function text(sizeMax: number): Codec<string> {
  return { write: (writer, value) => writer.text(value), read: (reader) => reader.text(sizeMax) };
}

export const NAME = text(DECODED_NAME_BYTES_MAX);
export const VALUE = text(DECODED_VALUE_BYTES_MAX);

/** The decoded bytes may be a view of the input. */
export const BYTES: Codec<Uint8Array> = {
  write: (writer, value) => writer.bytes(value),
  read: (reader) => reader.bytes(MESSAGE_BYTES_MAX),
};

/** One byte: the value's index in `values`. */
export function oneOf<const T>(what: string, values: readonly T[]): Codec<T> {
  return {
    write: (writer, value) => writer.u8(values.indexOf(value)),
    read(reader) {
      const index = reader.u8();
      return values[index] ?? reader.fail(`unknown ${what} ${index}`);
    },
  };
}

/** No bytes: the tag implies the value. */
export function implied<const T>(value: T): Codec<T> {
  return { write: () => {}, read: () => value };
}

/** A flag, and the value if it is not null. */
export function nullable<T>(codec: Codec<T>): Codec<T | null> {
  return {
    write: (writer, value) => writer.optional(value, (present) => codec.write(writer, present)),
    read: (reader) => (reader.bool() ? codec.read(reader) : null),
  };
}

/** An optional field, whose absence is encoded as the value `absent`. */
export function absentAs<T>(absent: NoInfer<T>, codec: Codec<T>): Codec<NonNullable<T> | undefined> {
  return {
    write: (writer, value) => codec.write(writer, value ?? absent),
    read(reader) {
      const value = codec.read(reader);
      return value === absent ? undefined : (value as NonNullable<T>);
    },
  };
}

/**
 * An optional field at the end of a message. A decoder that lacks the field refuses extra bytes, so it is written only
 * if it is set, or as `filler` if a later field is.
 */
export function trailing<T>(codec: Codec<T>, filler?: NoInfer<T>): Codec<T | undefined> {
  return {
    isTrailing: true,
    write: (writer, value) => codec.write(writer, value ?? (filler as T)),
    read: (reader) => (reader.remaining > 0 ? codec.read(reader) : undefined),
  };
}

export const TRAILING_FLAG = trailing(absentAs(false, BOOL)) as Codec<true | undefined>;

/** A varint count, and the items. */
export function list<T>(countMax: number, codec: Codec<T>): Codec<readonly T[]> {
  return {
    write: (writer, items) => writer.list(items, (item) => codec.write(writer, item)),
    read: (reader) => reader.list(countMax, () => codec.read(reader)),
  };
}

/** A difference d is the varint 2d, or -2d - 1 if it is negative, so most take one byte. */
const zigzag = (difference: number): number => (difference < 0 ? -2 * difference - 1 : 2 * difference);
const unzigzag = (code: number): number => (code % 2 === 0 ? code / 2 : -(code + 1) / 2);

const checkedTime = (reader: Reader, timeMs: number): number =>
  timeMs < 0 || timeMs > RECORD_TIME_MS_MAX ? reader.fail('a time is out of range') : timeMs;

export const RECORD_TIME: Codec<number> = {
  write: VARINT.write,
  read: (reader) => checkedTime(reader, reader.varint()),
};

/** Like PAGE_TIMES, but each difference is one higher, and 0 stands for null. */
export const GIVEN_TIMES: Codec<readonly (number | null)[]> = {
  write(writer, times) {
    let lastMs = 0;
    writer.list(times, (timeMs) => {
      writer.varint(timeMs === null ? 0 : 1 + zigzag(timeMs - lastMs));
      lastMs = timeMs ?? lastMs;
    });
  },
  read(reader) {
    let lastMs = 0;
    return reader.list(BATCH_RECORDS_MAX, () => {
      const code = reader.varint();
      if (code === 0) return null;
      lastMs = checkedTime(reader, lastMs + unzigzag(code - 1));
      return lastMs;
    });
  },
};

/** The times of a page of records: a count, and each time's difference from the one before. */
export const PAGE_TIMES: Codec<readonly number[]> = {
  write(writer, times) {
    writer.varint(times.length);
    for (let at = 0; at < times.length; at++)
      writer.varint(zigzag((times[at] as number) - (at === 0 ? 0 : (times[at - 1] as number))));
  },
  read(reader) {
    const count = reader.varint();
    if (count > Math.min(PAGE_RECORDS_MAX, reader.remaining)) reader.fail(`${count} times are too many`);
    const times = new Array<number>(count);
    for (let at = 0, timeMs = 0; at < count; at++) {
      const code = reader.varint();
      if (code !== 0) timeMs = checkedTime(reader, timeMs + unzigzag(code));
      times[at] = timeMs;
    }
    return times;
  },
};

export type Fields<T> = { readonly [Name in keyof T]: Codec<T[Name]> };

/**
 * The fields in order. A decoded object omits those that are undefined. Access by name is slower than a literal, so the
 * most frequent layouts have codecs of their own.
 */
export function struct<T>(fields: Fields<T>): Codec<T> {
  const names = Object.keys(fields) as (keyof T)[];
  const codecs = names.map((name): Codec<T[keyof T]> => fields[name]);
  const requiredCount = codecs.filter(({ isTrailing }) => !isTrailing).length;
  return {
    write(writer, value) {
      let count = names.length;
      while (count > requiredCount && (value[names[count - 1]!] ?? false) === false) count--;
      for (let at = 0; at < count; at++) codecs[at]!.write(writer, value[names[at]!]);
    },
    read(reader) {
      const value = {} as T;
      for (let at = 0; at < names.length; at++) {
        const field = codecs[at]!.read(reader);
        if (field !== undefined) value[names[at]!] = field;
      }
      return value;
    },
  };
}

type Layout<T> = Fields<Omit<T, 'type'>> | Codec<T>;

/** `extended` are further layouts with their own tags, for the values that need them. The first that matches applies. */
type Variant<T> = readonly [
  tag: number,
  layout: Layout<T>,
  ...extended: { readonly tag: number; when(value: T): boolean; readonly layout: Layout<T> }[],
];

export type Variants<T extends { readonly type: string }> = {
  readonly [Type in T['type']]: Variant<T & { readonly type: Type }>;
};

export interface Union<T> extends Codec<T> {
  /** `tag` is given if the caller has already read it. */
  read(reader: Reader, tag?: number): T;
  typeOf(tag: number): string | undefined;
}

/** A tag u8 that identifies the value's type, and then that type's layout. */
export function union<T extends { readonly type: string }>(what: string, variants: Variants<T>): Union<T> {
  const byTag: { readonly type: string; readonly codec: Codec<T> }[] = [];
  const add = (type: string, tag: number, layout: object): void => {
    assert(byTag[tag] === undefined, () => `${what} tag ${tag} is used twice`);
    const codec = 'read' in layout ? layout : struct({ type: implied(type), ...layout });
    byTag[tag] = { type, codec: codec as Codec<T> };
  };
  const byType = new Map(
    (Object.entries(variants) as [string, Variant<T>][]).map(([type, [plainTag, layout, ...extended]]) => {
      add(type, plainTag, layout);
      for (const { tag, layout } of extended) add(type, tag, layout);
      return [type, { plainTag, extended }];
    }),
  );
  return {
    write(writer, value) {
      const { plainTag, extended } = byType.get(value.type)!;
      let at = 0;
      while (at < extended.length && !extended[at]!.when(value)) at++;
      const tag = extended[at]?.tag ?? plainTag;
      byTag[tag]!.codec.write(writer.u8(tag), value);
    },
    read: (reader, tag = reader.u8()) =>
      byTag[tag]?.codec.read(reader) ?? reader.fail(`unknown ${what} ${tag}`),
    typeOf: (tag) => byTag[tag]?.type,
  };
}
