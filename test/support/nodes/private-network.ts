// Moves a test into the network namespace of its nodes, so that concurrent tests can use the same addresses. Only the
// main thread moves, which is the one that opens sockets and starts child processes.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { closeSync, openSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { ROOT } from '../../../deploy/build/places.ts';
import { type Teardown, temporaryFolder } from '../processes.ts';

type SetNetwork = (descriptor: number) => void;

let joined: { setNetwork: SetNetwork; host: number; nodes: number } | null = null;

function compileAddon(t: Teardown): SetNetwork {
  const addon = join(temporaryFolder(t), 'set-network.node');
  const headers = join(ROOT, `node_modules/node-linux-${process.arch}/include/node`);
  const source = join(import.meta.dirname, 'set-network.c');
  execFileSync('gcc', ['-Wall', '-shared', '-fPIC', '-I', headers, '-o', addon, source]);
  return createRequire(import.meta.url)(addon);
}

/** Until the teardown, new sockets and child processes are in the network of the process `pid`. */
export function joinNetwork(t: Teardown, pid: number): void {
  assert(joined === null, 'A process can have only one private bed at a time, so make its tests serial');
  const setNetwork = compileAddon(t);
  const [host, nodes] = [openSync('/proc/self/ns/net', 'r'), openSync(`/proc/${pid}/ns/net`, 'r')];
  setNetwork(nodes);
  joined = { setNetwork, host, nodes };
  t.teardown(() => {
    joined = null;
    setNetwork(host);
    for (const descriptor of [host, nodes]) closeSync(descriptor);
  });
}

/** The child processes that `start` creates before its first `await` have this machine's network, for downloads. */
export function inHostNetwork<T>(start: () => T): T {
  joined?.setNetwork(joined.host);
  try {
    return start();
  } finally {
    joined?.setNetwork(joined.nodes);
  }
}
