// A twin is the same test in a later tier, with more rounds. A run that includes the twin leaves the small test out.

/** The small file of each pair, by the large one. A file that imports the small one needs no row. */
export const SMALL_TWINS: Readonly<Record<string, string>> = {
  'test/cluster/chaos.soak.ts': 'test/cluster/chaos.integration.ts',
  'test/python/faults.system-weekly.ts': 'test/python/faults.system.ts',
  'test/recipes/matrix.system-soak.ts': 'test/recipes/matrix.integration.ts',
  'test/server/flood.weekly.ts': 'test/server/flood.integration.ts',
  'test/server/idle-cost.weekly.ts': 'test/server/idle-cost.integration.ts',
  'test/server/idle.soak.ts': 'test/server/idle.integration.ts',
  'test/sim/fresh.weekly.ts': 'test/sim/fresh.soak.ts',
  'test/sim/mutations.weekly.ts': 'test/sim/mutations.integration.ts',
};

/** The files that another of `files` covers. */
export function smallTwins(files: readonly string[], read: (path: string) => string): string[] {
  return files.flatMap((file) => {
    const imported = /^import '\.\/(.+)';$/m.exec(read(file).replace(/^\/\*.*?\*\//gms, ''))?.[1];
    return SMALL_TWINS[file] ?? (imported === undefined ? [] : file.replace(/[^/]+$/, imported));
  });
}
