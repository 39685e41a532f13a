// A service as its owner runs it with Debian's Docker Compose: with a restart policy, a user of the image's own, and
// its files in a home folder. It keeps a list of items, and adds the item `stopped` when it stops cleanly.

import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import type { Bed, TestNode } from './bed.ts';
import { installDocker } from './docker.ts';

export const COMPOSE_PROJECT = '~pi/wiki';
const PORT = 7_901;

/** Makes the image, in place of `docker compose pull`. Each call gives it a new id. */
export const IMPORT_COMPOSE_IMAGE = `tar -C /srv/wiki-image -c . | docker import --change 'USER 1883' --change 'CMD ["/wiki"]' - wiki-image`;

const INSTALL = `set -e; mkdir -p /srv/wiki-image/bin; cd /srv/wiki-image; cp /usr/bin/busybox bin
for program in sh sleep nc cat; do ln -s busybox bin/$program; done
install /dev/stdin wiki <<'END'
#!/bin/sh
umask 077
trap 'sleep \${STOP_SECONDS:-0}; echo stopped >>/data/items; exit' TERM
nc -ll -p ${PORT} -e /bin/sh /respond & wait
END
echo 'read -r item; [ -z "$item" ] || echo "$item" >>/data/items || exit; cat /data/items' >respond
${IMPORT_COMPOSE_IMAGE}
install -d -o pi ${COMPOSE_PROJECT}; cd ${COMPOSE_PROJECT}
install -d -m 700 -o 1883 data; echo installed | install -m 600 -o 1883 /dev/stdin data/items
cat >compose.yaml <<'END'
services:
  wiki:
    image: wiki-image
    container_name: wiki
    restart: unless-stopped
    network_mode: host
    environment: [STOP_SECONDS]
    volumes:
      - ./data:/data
END`;

/** Installs Docker and Compose, and starts the service. Its stop takes `stopSeconds` until Compose recreates it. */
export async function installComposeService(bed: Bed, node: TestNode, stopSeconds = 0): Promise<void> {
  await installDocker(bed, node, ['docker-compose']);
  await bed.on(node, `${INSTALL}\nSTOP_SECONDS=${stopSeconds} docker compose up --detach`);
}

/** The one command for each node. The node with the data adds --first. */
export const adoptComposeService = (address: string): string =>
  `bramble vip enable ${address} --container wiki --adopt --folder ${COMPOSE_PROJECT}/data`;

/** The service as the takeover tests see it. Its requests go to the node, so they also work before the adoption. */
export function composeService(address: string) {
  const request = async (node: TestNode, line: string): Promise<string[]> => {
    const socket = connect({ host: node.address, port: PORT, signal: AbortSignal.timeout(5_000) });
    socket.write(`${line}\n`);
    const response = await text(socket);
    if (response === '') throw new Error('no response');
    return response.trim().split('\n');
  };
  return {
    program: 'wiki',
    lock: `vip-${address}`,
    unit: `bramble-vip@${address}`,
    itemsMax: Number.POSITIVE_INFINITY,
    store: (item: string, holder: TestNode) => request(holder, item),
    list: (holder: TestNode) => request(holder, ''),
  };
}
