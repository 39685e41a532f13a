import test from 'ava';
import { explainFailure } from '#node-manager/doctor/backup-failure.ts';

const COPY = 'Cannot copy the backup to me@nas:backups';
const FRAME = '@'.repeat(59);
const explain = (...lines: string[]) =>
  explainFailure('remote', `${COPY}: ${[...lines, 'Connection closed'].join('\r\n')}`, '/state');

test('a destination with a new host key is named, with the command that trusts it', (t) => {
  const { cause, remedy = '' } = explain(
    ...[FRAME, '@    WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED!     @', FRAME],
    'IT IS POSSIBLE THAT SOMEONE IS DOING SOMETHING NASTY!',
    'Host key for nas has changed and you have requested strict checking.',
    'Host key verification failed.',
  );
  t.is(cause, `${COPY}: its SSH host key has changed`);
  t.regex(remedy, /reinstalled.* sudo rm \/state\/known_hosts && .*Otherwise/);
});

test('a warning or a banner does not hide why a copy has failed', (t) => {
  const denied = 'me@nas: Permission denied (publickey).';
  const ignored = 'Load key "/key": bad permissions';
  t.deepEqual(explain(denied), { cause: `${COPY}: ${denied}` });
  t.deepEqual(explain(FRAME, '@ WARNING: UNPROTECTED PRIVATE KEY FILE! @', FRAME, ignored, denied), {
    cause: `${COPY}: ${ignored} ${denied}`,
  });
  t.true(explain('#####', 'Welcome', 'to the NAS', denied).cause.endsWith(denied));
});

test('a local failure has its first line, and an unreadable one no cause', (t) => {
  t.deepEqual(explainFailure('local', 'Cannot back up: no leader\nmore', '/state'), {
    cause: 'Cannot back up: no leader',
  });
  t.deepEqual(explainFailure('remote', '', '/state'), { cause: '' });
});
