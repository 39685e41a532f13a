import test from 'ava';
import { isService } from '#core/cli/process/own-process.ts';

test('isService: is true for the process that systemd started, but not for its children', (t) => {
  const service = { INVOCATION_ID: 'a1b2', SYSTEMD_EXEC_PID: '812' };
  t.true(isService(service, 812, 1));
  t.false(isService(service, 813, 812), 'a shell in a service hands both variables on');
  t.false(isService(service, 813, 1), 'also one whose parent has ended');
  t.false(isService({}, 812, 1));
});

test('isService: goes by the parent process if systemd is too old to set SYSTEMD_EXEC_PID', (t) => {
  t.true(isService({ INVOCATION_ID: 'a1b2' }, 812, 1));
  t.false(isService({ INVOCATION_ID: 'a1b2' }, 813, 812));
});
