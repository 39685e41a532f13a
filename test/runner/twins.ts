// A twin is the same test in a later tier, with more rounds. A run that includes the twin leaves the small test out.

/** The small file of each pair, by the large one. A file that imports the small one needs no row. */
export const SMALL_TWINS: Readonly<Record<string, string>> = {
  'test/cluster/chaos.soak.ts': 'test/cluster/chaos.integration.ts',
  'test/sim/mutations.sim.ts': 'test/sim/mutations.integration.ts',
};

/** The files that another of `files` covers. */
export function smallTwins(files: readonly string[], read: (path: string) => string): string[] {
  return files.flatMap((file) => {
    const imported = /^import '\.\/(.+)';$/m.exec(read(file).replace(/^\/\*.*?\*\//gms, ''))?.[1];
    return SMALL_TWINS[file] ?? (imported === undefined ? [] : file.replace(/[^/]+$/, imported));
  });
}
