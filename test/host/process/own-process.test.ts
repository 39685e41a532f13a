import test from 'ava';
import { isService } from '#host/process/own-process.ts';

test('isService: is true for the process that systemd started, but not for its children', (t) => {
  const service = { INVOCATION_ID: 'a1b2', SYSTEMD_EXEC_PID: '812' };
  t.true(isService(service, 812, 1));
  t.false(isService(service, 813, 812), 'a shell in a service passes both variables to its children');
  t.false(isService(service, 813, 1), 'even to an orphaned child');
  t.false(isService({}, 812, 1));
});

test('isService: checks the parent process if systemd is too old to set SYSTEMD_EXEC_PID', (t) => {
  t.true(isService({ INVOCATION_ID: 'a1b2' }, 812, 1));
  t.false(isService({ INVOCATION_ID: 'a1b2' }, 813, 812));
});
