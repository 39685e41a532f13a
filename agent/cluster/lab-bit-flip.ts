/** Flips a bit in a record of one of a lab's servers, so that the console can show its repair. Only a lab's agent can. */

import { open, readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { connect } from 'bramble';
import type { ClusterView } from '../api.ts';
import { badRequest, conflict, notFound } from '../http/problem.ts';
import { isHealthy } from './view.ts';

export interface LabBitFlipOptions {
  /** The folder with the data directories of the lab's servers; null outside a lab. */
  readonly labFolder: string | null;
  readonly keyFile: string | null;
  readonly view: () => ClusterView;
}

export class LabBitFlip {
  readonly #options: LabBitFlipOptions;
  #isBusy = false;

  constructor(options: LabBitFlipOptions) {
    this.#options = options;
  }

  /** Resolves when the servers have checked their disks. */
  async request(body: unknown): Promise<{ readonly node: string; readonly log: string }> {
    const { labFolder, keyFile, view } = this.#options;
    if (labFolder === null || keyFile === null) throw notFound('Only the agent of a lab can flip a bit');
    const { node, ...others } = (body ?? {}) as { readonly node?: unknown };
    const { nodes } = view();
    if (typeof node !== 'string' || Object.keys(others).length > 0 || !nodes.some(({ id }) => id === node))
      throw badRequest('The body must be { "node": NAME }, with the name of a server');
    // The same record damaged on every server would be lost.
    if (this.#isBusy) throw conflict('busy', 'Another flipped bit is being repaired');
    if (nodes.length < 2 || !nodes.every(isHealthy))
      throw conflict(
        'no-copy',
        'Cannot flip a bit: the repair needs a second server, and all must be healthy',
      );
    this.#isBusy = true;
    try {
      const log = await flipLastByte(join(labFolder, node, 'files'));
      await using client = await connect({ servers: nodes.map(({ address }) => address), keyFile });
      await client.checkDisks();
      return { node, log };
    } finally {
      this.#isBusy = false;
    }
  }
}

/** The start of a file may hold trimmed records, which nothing checks. Returns the log's name. */
async function flipLastByte(folder: string): Promise<string> {
  const names = await readdir(folder);
  const files = await Promise.all(
    names.map(async (name) => ({ name, size: (await stat(join(folder, name))).size })),
  );
  const [largest] = files.filter(({ size }) => size > 0).sort((a, b) => b.size - a.size);
  if (largest === undefined) throw conflict('no-record', 'Cannot flip a bit: no log has a record yet');
  await using file = await open(join(folder, largest.name), 'r+');
  const byte = Buffer.alloc(1);
  await file.read(byte, 0, 1, largest.size - 1);
  await file.write(Buffer.of(byte.readUInt8() ^ 1), 0, 1, largest.size - 1);
  return largest.name;
}
