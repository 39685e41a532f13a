// The Limits page is written by hand, so its figures are compared with the constants that the servers enforce.

import test from 'ava';
import * as limits from '../../core/base/limits.ts';
import { ABANDONED_POSITIONS_MAX } from '../../core/client/bulk/abandoned-positions.ts';
import { DELAYED_JOBS_MAX } from '../../core/client/recipes/queue/admission.ts';
import { WORKERS_MAX } from '../../core/client/recipes/queue/layout.ts';
import { CONCURRENCY_MAX } from '../../core/client/recipes/queue/steps.ts';
import { readText } from '../../docs/tools/files.ts';
import { FOLDER_BYTES_MAX, PATH_BYTES_MAX } from '../../service-manager/folder/format.ts';

const FIGURES = {
  'A key': limits.KEY_CHARACTERS_MAX,
  'A value': limits.VALUE_BYTES_MAX / 1_024,
  'Keys in a cluster': limits.KEYS_MAX,
  'All values together': limits.VALUES_BYTES_MAX / 1e6,
  'A transaction': limits.BATCH_WRITES_MAX,
  'Changes that a watch can miss': limits.KV_CHANGES_KEPT,
  'The name of a log or lock': limits.NAME_BYTES_MAX,
  "The library's `read` without a `limit`": limits.READ_BYTES_MAX / 2 ** 20,
  'Abandoned imports that a rerun can resume': ABANDONED_POSITIONS_MAX,
  'Logs in a cluster': limits.LOGS_MAX,
  'Locks that are held or awaited': limits.GRANTS_PER_SESSION_MAX,
  'A folder that follows a service': FOLDER_BYTES_MAX / 2 ** 20,
  'A path inside such a folder': PATH_BYTES_MAX,
  'Workers of one queue': WORKERS_MAX,
  'Jobs that one worker runs at once': CONCURRENCY_MAX,
  'Jobs of one queue that wait for a retry': DELAYED_JOBS_MAX,
  'Waiters for one lock': limits.WAITERS_PER_LOCK_MAX,
  'Holders of a semaphore': limits.SLOTS_MAX,
  'Client sessions': limits.SESSIONS_MAX,
  'Named leases': limits.LEASES_MAX,
  'An idempotency key': limits.IDEMPOTENCY_KEY_BYTES_MAX,
  'Client ids': limits.CLIENT_IDS_MAX,
  'Requests that wait in one client': limits.CLIENT_QUEUE_MAX,
};

test('the Limits page gives the figures of the source', (t) => {
  const rows = readText('docs/reference/limits.md').matchAll(/^\| (.+?) \| (\d[\d,]*)/gm);
  t.like(
    Object.fromEntries([...rows].map(([, what, figure]) => [what, Number(figure!.replaceAll(',', ''))])),
    FIGURES,
  );
});
