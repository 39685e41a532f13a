// The black-box test files of the previous release, by their paths in its test/ folder. They reach bramble through the
// program, the library, HTTP or Python.

const named = (folder: string, names: string): string[] =>
  names.split(' ').map((name) => `${folder}/${name}.integration.ts`);

export const SUITE: readonly string[] = [
  ...named('agent', 'agent console'),
  ...named('cli', 'checked-input data environment exit-codes kv overview stalled-write status transfer undo'),
  ...named('cli', 'backup/backup backup/restore job/daemon-clients setup/join'),
  ...named('cli/folder', 'aliases folder history long-history lost-folder rename'),
  ...named('cli/life-cycle', 'life-cycle move stop-start'),
  ...named('cli/lock', 'failover lock options outages processes'),
  ...named('cli/recipes', 'consume elect health once preference service work work-results'),
  ...named('client', 'bound-keys client-names coursework idempotency key-ttl leases library listing'),
  ...named('client', 'retention slots testing transaction watch-gap'),
  ...named('client/recipes/queue', 'large-batches no-room'),
  ...named('cluster', 'join'),
  ...named('gateway', 'access fencing force-release gateway http key-pages key-ttl lock-names'),
  ...named('gateway', 'maximums queues streams token-limits tokens'),
  ...named('lab', 'lab lab-queue'),
  ...named('python', 'recipes single-file watches'),
  ...named('recipes', 'full-table'),
  ...named('server', 'key-value service-manager start'),
  'cli/life-cycle/probe.soak.ts',
  'cluster/end-to-end.test.ts',
];
