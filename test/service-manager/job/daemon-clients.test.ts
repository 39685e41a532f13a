// Which commands only ask a daemon to run something.

import test from 'ava';
import { findDaemonClient } from '../../../service-manager/job/daemon-clients.ts';

test('a client is found as the program, behind a launcher, in a shell command, or among the processes', (t) => {
  t.is(findDaemonClient(['docker', 'run', 'mosquitto']), 'docker');
  t.is(findDaemonClient(['/opt/podman', 'start', '-a', 'dns']), 'podman');
  t.is(findDaemonClient(['sudo', '-n', '/usr/bin/systemctl', 'start', '--wait', 'dns']), 'systemctl');
  t.is(findDaemonClient(['sh', '-c', 'cd /srv&&exec docker-compose up']), 'docker-compose');
  t.is(findDaemonClient(['./run.sh'], ['run.sh', 'docker']), 'docker');
});

test('a client’s name in a path or in an ordinary argument does not count', (t) => {
  t.is(findDaemonClient(['sh', '-c', 'du -s /var/lib/docker']), null);
  t.is(findDaemonClient(['grep', 'docker', 'log'], ['grep', 'dockerd']), null);
  t.is(findDaemonClient([]), null);
});
