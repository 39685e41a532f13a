// Rules for layers that lint/layers.jsonc cannot express: type-only imports, which of Node's modules a layer may use,
// and the order of the top-level folders and of their parts.

import { posix } from 'node:path';
import test from 'ava';
import { lineAt, readSource, repositoryPaths, type Source, type Violation } from './source.ts';

/** For each layer, the imports that must not load code. */
const TYPES_ONLY: Readonly<Record<string, RegExp>> = {
  wire: /\/(?:raft|state-machine)\//,
  storage: /\/(?:raft|state-machine)\/|^node:(?!(?:fs|fs\/promises|path|child_process)$)/,
  transport: /^node:(?!dgram$)/,
  server: /\/(?:storage|transport)\//,
  client: /\/state-machine\//,
};

/** This file connects the server to its transport. lint/layers.jsonc lists what it may import. */
const START_UP = 'core/server/open-server.ts';

function layerViolations({ path, text }: Source): Violation[] {
  const forbidden = TYPES_ONLY[/^core\/([^/]+)\/.*\.ts$/.exec(path)?.[1] ?? ''];
  if (forbidden === undefined || path === START_UP) return [];
  return [...text.matchAll(/^(?:import|export) (?!type )[^;=(]*? from '([^']+)';/gm)]
    .filter((match) => forbidden.test(match[1]!))
    .map((match) => `${path}:${lineAt(text, match.index)}: may import only types from ${match[1]}`);
}

test('core: a layer imports only the types of the layers behind its interfaces', (t) => {
  const sources = repositoryPaths().filter((path) => path.startsWith('core/'));
  t.deepEqual(sources.map(readSource).flatMap(layerViolations), []);
});

test('layerViolations: refuses an import of code, and allows an import of types', (t) => {
  const count = (path: string, text: string): number => layerViolations({ path, text }).length;
  t.is(count('core/wire/a.ts', "import {\n  a,\n} from '../raft/types.ts';"), 1);
  t.is(count('core/wire/a.ts', "import type { A } from '../raft/types.ts';"), 0);
  t.is(count('core/storage/a.ts', "import { a } from 'node:dgram';"), 1);
  t.is(count('core/storage/a.ts', "import { a } from 'node:fs';"), 0);
});

/**
 * The parts of a folder, lowest first. Parts that share a row may not import each other. `*` stands for all other parts.
 */
const ORDERS: Readonly<Record<string, readonly string[]>> = {
  '': [
    'core http package.json',
    'host',
    'service-manager checker',
    'problems',
    'node-manager agent gateway',
    'cli',
    'sim',
    'lab web',
    'bin',
    'deploy',
    'bench dashboards examples',
    'docs',
    'test',
    '.ci',
  ],
  'host/': ['*', 'connection'],
  'service-manager/': [
    'health records',
    'life-cycle status',
    'control job',
    'container systemd',
    'supervisor',
    'lock folder',
    'set-up',
    'service',
    'units',
    'vip',
  ],
  'node-manager/': ['server', 'backup diagnosis', 'doctor setup'],
  'cli/': [
    'fence.ts times.ts',
    'problem-lines.ts',
    'benchmark folder manual recipes rescue.ts status-report.ts transfer',
    'commands',
    '*',
  ],
  'core/client/': [
    'callbacks.ts options',
    'request',
    'session',
    'admin lock',
    'data',
    'recipes',
    'bulk',
    'client.ts',
    'rpc.ts',
  ],
  'core/server/service/': [
    'responses',
    'proposals',
    'sessions',
    'retention',
    'leases',
    'admin',
    'reads',
    'writes',
    'requests',
    '*',
  ],
  'agent/': [
    'api.ts',
    'console-api.ts',
    'sides.ts',
    'lab-variable.ts',
    'http',
    'token.ts',
    'collectors',
    'faults',
    'cluster',
    'metrics',
    'console',
    'pages',
    'routes',
    '*',
    'commands',
  ],
};

/** The repository's files that a source imports, by a relative path or through `imports` in package.json. */
function importedPaths({ path, text }: Source): string[] {
  return [...text.matchAll(/(?:from |import |import\(\s*)'([.#][^']+)'/g)].map(([, specifier = '']) =>
    specifier.startsWith('#') ? specifier.slice(1) : posix.join(path, '..', specifier),
  );
}

for (const [folder, order] of Object.entries(ORDERS))
  test(`${folder || 'top-level folders'}: imports point only to earlier parts`, (t) => {
    const ranks = new Map(order.flatMap((row, rank) => row.split(' ').map((part) => [part, rank])));
    const partOf = (path: string): string => {
      const part = path.slice(folder.length).split('/')[0]!;
      return ranks.has(part) ? part : '*';
    };
    const rank = (path: string): number => ranks.get(partOf(path)) ?? t.fail(`ORDERS has no row for ${path}`);
    const paths = new Set(repositoryPaths().filter((path) => path.startsWith(folder)));
    const upward = [...paths]
      .filter((path) => /\.tsx?$/.test(path))
      .flatMap((path) =>
        importedPaths(readSource(path))
          .filter((imported) => paths.has(imported) && partOf(imported) !== partOf(path))
          .filter((imported) => rank(imported) >= rank(path))
          .map((imported) => `${path} imports ${imported}`),
      );
    t.deepEqual(upward, []);
  });
