/**
 * Loads the built program, which deploy/build/launcher.ts has split into chunks at its dynamic imports.
 *
 * Node keeps the source of every script in private memory, and takes milliseconds to load some of its own modules. A
 * process therefore loads a chunk when it is imported, and a module of Node when one of its exports is first used.
 */

import { Script } from 'node:vm';
import { CodeCache } from './code-cache.ts';

/** These commands run for long, so a code cache would cost them memory and save nothing. */
const UNCACHED_COMMANDS = ['server', 'agent', 'gateway', 'lab', 'chaos'];

export interface Host {
  /** Identifies the content of all chunks. */
  readonly buildId: string;
  /** The URL of the main script. Undefined in the single binary. */
  readonly url: string | undefined;
  readonly require: (id: string) => object;
  /** Returns an ASCII file of the program. */
  readonly readAsset: (name: string) => string;
}

/** Runs the chunk `entry`. */
export function launch(host: Host, entry: string): void {
  const cache = codeCacheFor(host.buildId);
  const exportsById = new Map<string, object>();

  /** A chunk is a function that returns its exports. */
  function runChunk(name: string): object {
    const source = host.readAsset(name);
    const filename = `bramble/${name}`;
    const script = cache?.compile(filename, source) ?? new Script(source, { filename });
    return script.runInThisContext()(load, host.readAsset, host.url);
  }

  function load(id: string): object {
    if (id.startsWith('node:')) return deferred(() => host.require(id));
    // Only third-party CommonJS names Node's modules without the prefix.
    if (!id.startsWith('./')) return host.require(id);
    const exports = exportsById.get(id) ?? runChunk(id.slice(2));
    exportsById.set(id, exports);
    return exports;
  }

  runChunk(entry);
}

/**
 * Returns a module's namespace, which loads the module on first use. Each export passes through the proxy only once. The
 * namespace starts without properties, so esbuild's helper for default imports has none to copy.
 */
function deferred(load: () => object): object {
  const get = (_target: object, name: string | symbol, view: object): unknown => {
    if (name === '__esModule') return true;
    const value: unknown = name === 'default' ? load() : Reflect.get(load(), name);
    Object.defineProperty(view, name, { value });
    return value;
  };
  return Object.create(new Proxy({}, { get }));
}

function codeCacheFor(buildId: string): CodeCache | null {
  const command = process.argv[2] ?? '';
  // Through the links brambled and bramble-agent, the first argument is not the command.
  if (!/^[a-z_][a-z_-]*$/.test(command) || UNCACHED_COMMANDS.includes(command)) return null;
  if (/bramble(d|-agent)$/.test(process.argv0)) return null;
  const cache = CodeCache.open(`${buildId}-${process.version}-${process.arch}-${command}`, process.env);
  // A command that failed has not compiled the code that the next run needs.
  if (cache !== null) process.on('exit', (exit) => exit === 0 && cache.save());
  return cache;
}
