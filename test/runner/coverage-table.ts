// Sums the coverage of files by folder.

const MEASURES = ['lines', 'branches', 'functions'] as const;

/** An entry of c8's `json-summary` report. */
export type FileCoverage = Record<
  (typeof MEASURES)[number],
  { readonly total: number; readonly covered: number }
>;

/** One row for each folder of the first two levels, such as core/raft, and a total. */
export function coverageTable(files: ReadonlyMap<string, FileCoverage>): string {
  const folderOf = (path: string): string => path.split('/').slice(0, -1).slice(0, 2).join('/');
  const folders = [...Map.groupBy(files, ([path]) => folderOf(path))].sort(([a], [b]) => a.localeCompare(b));
  const total: (typeof folders)[number] = ['total', [...files]];
  const rows = [...folders, total].map(([name, members]) => {
    const sum = (measure: keyof FileCoverage, field: 'total' | 'covered'): number =>
      members.reduce((count, [, file]) => count + file[measure][field], 0);
    const shares = MEASURES.map((measure) =>
      sum(measure, 'total') === 0
        ? '-'
        : `${((100 * sum(measure, 'covered')) / sum(measure, 'total')).toFixed(1)} %`,
    );
    return [name, String(members.length), ...shares];
  });
  return [['folder', 'files', ...MEASURES], ...rows]
    .map((row) => row.map((cell, at) => (at === 0 ? cell.padEnd(24) : cell.padStart(11))).join(''))
    .join('\n');
}
