// The recipe's advice for a UDP port, on an engine with its bridge and its firewall rules.

import test from 'ava';
import { BRAMBLE, DockerMachine } from '../../support/containers/docker.ts';
import { eventually } from '../../support/processes.ts';

const ADDRESS = '192.168.1.84';
/** The containers take Python from the machine. */
const PYTHON = '-v /usr:/usr:ro -v /lib:/lib:ro -v /lib64:/lib64:ro service /usr/bin/python3 -c';
const SOCKET = 'from socket import *; s = socket(AF_INET, SOCK_DGRAM)';
const environment = {
  BRAMBLE_INSECURE: '1',
  BRAMBLE_SERVERS: '192.168.1.11:7700',
  ECHO: `${SOCKET}; s.bind(('', 53))\nwhile True: s.sendto(*s.recvfrom(9))`,
  QUERY: `${SOCKET}; import sys; s.settimeout(2); s.sendto(b'?', ('${ADDRESS}', int(sys.argv[1]))); print(s.recvfrom(9)[1][0])`,
};

test('another container gets replies from the virtual address only if the port is published on it', async (t) => {
  const machine = await DockerMachine.start(t, { hasNetworks: true });
  const shell = (script: string) => machine.shell(script, { environment });
  await machine.importBusybox('service');
  await shell(`ip link add eth0 up type veth peer name lan; ip link set lan up; ip address add 192.168.1.11/24 dev eth0
    docker create --name dns -p ${ADDRESS}:53:53/udp -p 54:53/udp ${PYTHON} "$ECHO"`);
  const bramble = (...args: string[]) => machine.run([...BRAMBLE, ...args], { environment });
  await bramble('server', '--listen', environment.BRAMBLE_SERVERS, '--data', '/run/data').line(/"listening"/);
  bramble('vip', ADDRESS, '--container', 'dns');
  for (const port of [53, 54]) {
    let source = '';
    await eventually(async () => {
      source = await shell(`docker run --rm ${PYTHON} "$QUERY" ${port} || true`);
      return source !== '';
    }, `port ${port} replies`);
    t.is(source === ADDRESS, port === 53, source);
  }
});
