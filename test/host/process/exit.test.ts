import test from 'ava';
import {
  BrambleError,
  LockLostError,
  RefusedError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from '#core/base/errors.ts';
import { cannotListen, exitForError } from '#host/process/exit.ts';

test('exitForError: exits with 3 only if the outcome is indefinite', (t) => {
  const exits = [
    new UnknownOutcomeError('a'),
    new BrambleError('a', { code: null, definite: false }),
    new BrambleError('a', { code: null, definite: true }),
    new RefusedError('a', 1, 'no-such-log'),
    new UnreachableError('a'),
    new LockLostError('a'),
    new UsageError('a'),
  ].map((error) => exitForError(error)?.exit);
  t.deepEqual(exits, [3, 3, 4, 4, 5, 75, 2]);
  t.is(exitForError(new Error('a bug')), null);
});

test('cannotListen: gives advice for the errors that have a known remedy', (t) => {
  const about = (code: string): string =>
    cannotListen('10.0.0.1:7700', Object.assign(new Error(`bind ${code}`), { code })).message;
  t.regex(about('EADDRINUSE'), /bind EADDRINUSE; another program is using that address: stop it/);
  t.regex(about('EADDRNOTAVAIL'), /; this machine does not have that address: change --listen$/);
  t.is(about('EACCES'), 'Cannot listen on 10.0.0.1:7700: bind EACCES');
});
