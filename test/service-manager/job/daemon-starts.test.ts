// Which commands cannot be a service, because they only request a start from a daemon.

import test from 'ava';
import { splitCommandLine } from '#host/installation/environment-file.ts';
import { describeDaemonStart } from '#service-manager/job/daemon-starts.ts';

const problemOf = (line: string): string => describeDaemonStart(splitCommandLine(line)) ?? '';

test('a start of a container is refused in each usual spelling, and --container is named', (t) => {
  for (const line of [
    'docker run --rm mosquitto',
    '/usr/bin/docker start -a dns',
    'docker restart dns',
    'docker container run mosquitto',
    'docker -H unix:///run/other.sock --debug container start dns',
    'docker --context=pi run mosquitto',
    'sudo docker run mosquitto',
    'sudo -nu pi -- env TZ=UTC nice -n 5 timeout -s INT 1h docker run mosquitto',
    'flock /run/dns.lock docker start -a dns',
    `sh -c 'docker run mosquitto'`,
    `/bin/bash -ec 'TZ=UTC exec docker run "my image" 2>&1'`,
  ])
    t.regex(problemOf(line), /cannot stop what docker \w+ starts.* --container NAME/, line);
});

test('a start of a unit is refused in each usual spelling, and --unit is named', (t) => {
  for (const line of [
    'systemctl start dns',
    'sudo -n /usr/bin/systemctl --no-block start --wait dns',
    'systemctl -M box restart dns',
    'systemctl enable --now dns',
    'service dns start',
  ])
    t.regex(problemOf(line), /two nodes\. Use --unit UNIT/, line);
});

test('a command that only contains such words, or uses the client otherwise, is allowed', (t) => {
  for (const line of [
    '',
    'sudo',
    'echo docker run',
    'sudo -u docker run',
    './docker-run.sh run',
    'sh docker run',
    'docker exec app run',
    'docker logs -f start',
    'docker --context run ps',
    'systemctl is-active start',
    'systemctl enable dns',
    'service start status',
    `sh -c 'echo docker run'`,
    `sh -c 'systemctl start db && exec app'`,
    `sh -c 'docker run --rm migrate; exec app'`,
  ])
    t.is(problemOf(line), '', line);
});
