// Mutations of user logs: their files, trimming and backups.

import type { Mutation } from './mutation.ts';

export const LOGS: readonly Mutation[] = [
  {
    title: 'the id of a deleted log is reused after a snapshot',
    file: 'core/state-machine/logs.ts',
    from: 'this.#nextId = nextId;',
    to: 'this.#nextId = Math.min(nextId, 1 + Math.max(0, ...logs.map(({ id }) => id)));',
    within: 100,
  },
  {
    title: 'a trim removes one record too many',
    file: 'core/storage/records/store.ts',
    from: 'log.start = effect.before;',
    to: 'log.start = Math.min(log.end.ordinal, effect.before + 1);',
    within: 100,
  },
  {
    title: 'the file of a deleted log is not removed',
    file: 'core/storage/records/links.ts',
    from: '    await fileSystem.remove(linkPath(options.name));\n    return;',
    to: '    return;',
    within: 100,
  },
  {
    title: 'installing a snapshot leaves the length of a log unchanged',
    file: 'core/server/replica/snapshots/snapshot-files.ts',
    from: "else if (start < log.start) storage.applyFiles([{ type: 'trim', id, before: log.start }]);",
    to: '',
    within: 1_000,
    first: 41,
  },
  {
    title: 'a backup includes records from after its index',
    file: 'core/server/service/admin/backups.ts',
    from: 'Math.min(log.count, from + PAGE_RECORDS_MAX)',
    to: 'from + PAGE_RECORDS_MAX',
    within: 100,
    scenarios: ['rare-operations'],
  },
  {
    title: 'an entry is freed before its record is written',
    file: 'core/storage/records/log.ts',
    from: '  hold(data);\n}',
    to: '}',
    also: [{ file: 'core/storage/records/writer.ts', from: ') release(data);', to: ');' }],
    isApi: true,
    within: 300,
  },
];
