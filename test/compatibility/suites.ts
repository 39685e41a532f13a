// The black-box test files of the previous release, by their paths in its test/ folder. They reach bramble through the
// program, the library, HTTP or Python. Those of folders, life cycles and the lab are left out, because they would double
// the time; stored-data.system-soak.ts and the upgrade tests cover what the release leaves behind there.

const named = (folder: string, names: string): string[] =>
  names.split(' ').map((name) => `${folder}/${name}.integration.ts`);

/** These run the release's own Python package, so an equal file of today tests something else. */
export const WITH_RELEASED_PYTHON: readonly string[] = [
  ...named('python', 'recipes'),
  ...named('recipes', 'full-table'),
];

export const SUITE: readonly string[] = [
  ...named('agent', 'agent console'),
  ...named('cli', 'checked-input data environment exit-codes kv overview stalled-write status transfer undo'),
  ...named('cli', 'append-lines record-times backup/backup backup/restore job/daemon-clients setup/join'),
  ...named('cli/lock', 'failover lock options outages processes'),
  ...named('cli/recipes', 'consume elect health once preference service work work-results'),
  ...named('client', 'bound-keys client-names coursework idempotency leases library'),
  ...named('client', 'retention slots testing transaction watch-gap'),
  ...named('cluster', 'join'),
  ...named('gateway', 'access fencing force-release gateway http key-pages key-ttl lock-names'),
  ...named('gateway', 'maximums queues streams token-limits tokens'),
  ...named('python', 'single-file watches'),
  ...named('server', 'key-value service-manager start'),
  ...WITH_RELEASED_PYTHON,
  'cluster/end-to-end.test.ts',
];
