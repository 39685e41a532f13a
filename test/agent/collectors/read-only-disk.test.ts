import test from 'ava';
import { parseMounts } from '#host/linux/mounts.ts';
import { isDiskReadOnly, isMountedReadOnly } from '../../../agent/collectors/read-only-disk.ts';
import { StatusMetrics } from '../../../agent/collectors/status-metrics.ts';

/** As the agent's sandbox sees it: the mount is read-only, whatever the file system is. */
const mount = (path: string, options: string): string =>
  `25 1 179:2 / ${path} ro,noatime shared:1 - ext4 /dev/root ${options}\n`;

test('isMountedReadOnly: reads the options of the file system that holds the data', (t) => {
  const isReadOnly = (...mounts: string[]): boolean =>
    isMountedReadOnly('/var/lib/bramble', parseMounts(mounts.join('')));
  t.false(isReadOnly(mount('/', 'rw,errors=remount-ro'), mount('/var/lib/bramble-agent', 'ro')));
  t.false(isReadOnly(mount('/', 'ro'), mount('/var/lib/bramble', 'rw')));
  t.true(isReadOnly(mount('/', 'ro,errors=remount-ro')));
  t.true(isReadOnly(mount('/', 'rw'), mount('/var', 'rw,errors=remount-ro,emergency_ro')));
});

test('isDiskReadOnly: trusts a running server, and remembers its last report after it has exited', (t) => {
  const reported = (value: number) => new StatusMetrics({ metrics: [{ name: 'disk_read_only', value }] });
  t.false(isDiskReadOnly(reported(0), true, true));
  t.true(isDiskReadOnly(reported(0), false, true));
  t.true(isDiskReadOnly(reported(1), false, false));
});
