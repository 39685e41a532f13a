// The black-box test files of each release, by their paths in its test/ folder. They reach bramble through the program,
// the library, HTTP or Python. The type check fails until each listed release has its files.

import type { ReleaseCommit } from '#sim/release-list.ts';

const named = (folder: string, kind: string, names: string): string[] =>
  names.split(' ').map((name) => `${folder}/${name}.${kind}.ts`);

const FIRST = [
  ...named('scenarios', 'test', 'coursework key-value'),
  ...named('integration', 'test', 'library agent backup join server-start service-manager'),
  ...named(
    'integration',
    'test',
    'cli-data cli-exit-codes cli-lab cli-lock cli-lock-outages cli-surroundings',
  ),
];

const SINCE_0_9 = [
  ...named('agent', 'integration', 'agent console'),
  ...named('cli', 'integration', 'data environment exit-codes status transfer backup/backup backup/restore'),
  ...named('cli/lock', 'integration', 'failover lock options outages processes'),
  ...named('cli/recipes', 'integration', 'consume elect once service'),
  ...named('client', 'integration', 'bound-keys client-names coursework idempotency leases library listing'),
  ...named('client', 'integration', 'retention slots transaction'),
  ...named('gateway', 'integration', 'access force-release gateway http key-pages lock-names streams tokens'),
  ...named('python', 'integration', 'recipes single-file'),
  ...named('server', 'integration', 'key-value service-manager start'),
  'cluster/end-to-end.test.ts',
  'cluster/join.integration.ts',
  'lab/lab.integration.ts',
];

const SINCE_0_10 = [
  ...SINCE_0_9,
  ...named('cli', 'integration', 'recipes/health setup/join'),
  'gateway/earlier-requests.integration.ts',
];

const SINCE_0_11 = [
  ...SINCE_0_10,
  ...named('cli', 'integration', 'overview recipes/preference'),
  ...named('gateway', 'integration', 'fencing key-ttl'),
  'client/key-ttl.integration.ts',
  'recipes/full-table.integration.ts',
];

const SINCE_0_12 = [
  ...SINCE_0_11,
  ...named('cli', 'integration', 'folder/folder job/daemon-clients recipes/work undo'),
  ...named('client', 'integration', 'recipes/queue/no-room testing watch-gap'),
  ...named('gateway', 'integration', 'maximums queues token-limits'),
  'lab/lab-queue.integration.ts',
  'python/watches.integration.ts',
];

const SINCE_0_13 = [
  ...SINCE_0_12,
  ...named('cli', 'integration', 'folder/history folder/rename recipes/work-results'),
  ...named('cli/life-cycle', 'integration', 'life-cycle move'),
  'client/recipes/queue/large-batches.integration.ts',
];

export const SUITES: Readonly<Record<ReleaseCommit, readonly string[]>> = {
  a7961ef: FIRST,
  f2b6ee89: [
    ...FIRST,
    ...named(
      'integration',
      'test',
      'bound-keys client-names idempotency kept-logs leases several-writes slots',
    ),
    ...named('integration', 'test', 'cli-lock-processes gateway gateway-access gateway-python'),
  ],
  c07638f2: SINCE_0_9,
  ba92ad20: SINCE_0_10,
  '3d35284f': SINCE_0_11,
  b2578a75: SINCE_0_12,
  '588afec6': SINCE_0_13,
  '15d88021': [
    ...SINCE_0_13,
    ...named('cli', 'integration', 'checked-input folder/aliases folder/long-history folder/lost-folder'),
    ...named('cli/life-cycle', 'integration', 'probe stop-start'),
  ],
};
