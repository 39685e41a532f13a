// Nodes with real folders that take a lock over in turn, against a real server. No command runs.

import * as fs from 'node:fs';
import { dirname, join } from 'node:path';
import type { Client } from '#core/index.ts';
import { exportFolder } from '#service-manager/folder/export.ts';
import { LocalFolder } from '#service-manager/folder/local-folder.ts';
import { writeFirstMark } from '#service-manager/folder/markers.ts';
import type { Prefetch } from '#service-manager/folder/prefetch.ts';
import { SaveLogs } from '#service-manager/folder/save-logs.ts';
import { type Pause, Saver, type SaverOptions } from '#service-manager/folder/saver.ts';
import { lastSave } from '#service-manager/folder/sources.ts';
import { type TakeoverRequest, takeOver } from '#service-manager/folder/takeover.ts';
import { type Teardown, temporaryFolder } from '../../support/processes.ts';

export type Files = Record<string, string>;

export const NO_PAUSE: Pause = (read) => read(new AbortController().signal);

export function writeFiles(folder: string, files: Readonly<Record<string, string | Uint8Array>>): void {
  for (const [path, content] of Object.entries(files)) {
    fs.mkdirSync(dirname(join(folder, path)), { recursive: true });
    fs.writeFileSync(join(folder, path), content);
  }
}

/** Describes every entry but bramble's own. Paths have one character for each byte. */
export function walk(
  folder: string,
  describe: (path: Buffer, stats: fs.BigIntStats) => string | null,
): Files {
  const found: Files = {};
  const visit = (prefix: string): void => {
    const at = (path: string): Buffer =>
      Buffer.concat([Buffer.from(`${folder}/`), Buffer.from(path, 'latin1')]);
    for (const name of fs.readdirSync(at(prefix), 'latin1').filter((each) => each !== '.bramble')) {
      const stats = fs.lstatSync(at(prefix + name), { bigint: true });
      const text = describe(at(prefix + name), stats);
      if (text !== null) found[prefix + name] = text;
      if (stats.isDirectory()) visit(`${prefix}${name}/`);
    }
  };
  visit('');
  return found;
}

export const readFiles = (folder: string): Files =>
  walk(folder, (path, stats) => (stats.isFile() ? fs.readFileSync(path, 'latin1') : null));

/** The copies that are set aside, by name. */
export function readCopies(folder: string): Record<string, Files> {
  const state = join(folder, '.bramble');
  const names = fs.existsSync(state) ? fs.readdirSync(state).filter((name) => /-\d+$/.test(name)) : [];
  return Object.fromEntries(names.map((name) => [name, readFiles(join(state, name))]));
}

let services = 0;

/** One service, with a name that no other test uses. */
export class Service {
  readonly name: string;
  client: Client;
  /** For the holders from now on. */
  saverOptions: Partial<SaverOptions> = {};
  readonly #t: Teardown;

  constructor(t: Teardown, client: Client, name = `service${++services}`) {
    this.#t = t;
    this.client = client;
    this.name = name;
  }

  node(files: Parameters<typeof writeFiles>[1] = {}): string {
    const path = fs.realpathSync(temporaryFolder(this.#t));
    writeFiles(path, files);
    return path;
  }

  /** A node whose files are declared the first, and saved. */
  async first(files: Parameters<typeof writeFiles>[1], patterns: string[] = []) {
    const path = this.node(files);
    await writeFirstMark(new LocalFolder(path, []), { name: this.name, mayBeEmpty: false });
    return this.hold(path, { patterns });
  }

  async hold(
    path: string,
    options: { patterns?: string[]; folder?: LocalFolder; client?: Client; prefetch?: Prefetch } & Pick<
      TakeoverRequest,
      'claim' | 'removal'
    > = {},
  ) {
    const { patterns = [], folder = new LocalFolder(path, patterns), client = this.client } = options;
    const lock = await client.lock(this.name, { ttlMs: 60_000 });
    const messages: string[] = [];
    try {
      const takeover = await (options.prefetch ?? { takeOver }).takeOver({
        ...options,
        client,
        lock,
        folder,
        signal: lock.signal,
        report: (text) => messages.push(text),
      });
      const clock = { ms: 0, now: () => clock.ms };
      const saver = new Saver({
        ...takeover,
        logs: new SaveLogs(client, lock, () => {}),
        clock,
        warn: (text) => messages.push(text),
        ...this.saverOptions,
      });
      if (takeover.keepsFiles) await saver.saveStopped();
      const stop = async (): Promise<void> => {
        await saver.saveStopped();
        await saver.markSaved();
        await lock.release();
      };
      const save = (pause = NO_PAUSE) => saver.saveRunning(pause);
      return { path, lock, saver, clock, messages, save, stop, crash: () => lock.release() };
    } catch (error) {
      await lock.release().catch(() => {});
      throw error;
    }
  }

  /** The files of the last save. */
  async saved(): Promise<Files> {
    const path = this.node();
    await exportFolder(lastSave(this.client, this.name), path);
    return readFiles(path);
  }

  /** The bytes that the folder's logs retain. */
  async logBytes(): Promise<number> {
    const logs = (await this.client.logs.list()).filter(({ guard }) => guard === this.name);
    let bytes = 0;
    for (const { name } of logs) for await (const { data } of this.client.tail(name)) bytes += data.length;
    return bytes;
  }
}

/** A client on which `method` is replaced. */
export function intercepted<Method extends 'append' | 'write'>(
  client: Client,
  method: Method,
  replacement: (call: () => ReturnType<Client[Method]>) => Promise<unknown>,
): Client {
  return new Proxy(client, {
    get(target, property) {
      const value = Reflect.get(target, property);
      if (typeof value !== 'function') return value;
      const bound = value.bind(target);
      return property === method ? (...args: unknown[]) => replacement(() => bound(...args)) : bound;
    },
  });
}
