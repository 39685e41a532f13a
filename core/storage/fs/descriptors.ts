/**
 * Opens and closes files by plain descriptor numbers. Node's FileHandle objects do not suit storage: the garbage
 * collector closes a FileHandle that is no longer referenced.
 */

import fs from 'node:fs';

type Callback<T> = (error: Error | null, value?: T) => void;

/** Turns a `node:fs` call that ends with a callback into a promise. */
export function fromCallback<T = void>(begin: (done: Callback<T>) => void): Promise<T> {
  return new Promise((resolve, reject) => {
    begin((error, value) => (error === null ? resolve(value as T) : reject(error)));
  });
}

export function openDescriptor(path: string, flags: string | number, mode?: number): Promise<number> {
  return fromCallback<number>((done) => fs.open(path, flags, mode, done));
}

export function closeDescriptor(descriptor: number): Promise<void> {
  return fromCallback((done) => fs.close(descriptor, done));
}

export async function writeAll(descriptor: number, bytes: Uint8Array, position: number): Promise<void> {
  let done = 0;
  while (done < bytes.length) {
    const at = done;
    done += await fromCallback<number>((end) =>
      fs.write(descriptor, bytes, at, bytes.length - at, position + at, end),
    );
  }
}
