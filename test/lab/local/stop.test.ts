import test from 'ava';
import { Stop } from '../../../lab/local/stop.ts';

test('Stop: a run whose output is no longer read ends without a verdict', (t) => {
  const stop = new Stop();
  t.teardown(() => stop.release());
  t.false(stop.signal.aborted);
  stop.onStdoutClosed();
  t.true(stop.signal.aborted);
  t.is(stop.exit, 3);
});

test('Stop: a failure stays a failure, even if the output is closed afterwards', (t) => {
  const stop = new Stop();
  t.teardown(() => stop.release());
  stop.fail('the disk is gone');
  stop.onStdoutClosed();
  t.is(stop.exit, 1);
  t.is(stop.failure, 'the disk is gone');
});
