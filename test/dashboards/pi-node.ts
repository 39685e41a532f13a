// A cluster of one server with everything that a deployed node has beside it: an agent, a gateway, backups, and a
// node_exporter that reads the files of a Raspberry Pi.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { startAgent } from '../support/agents.ts';
import { startGateway } from '../support/gateways.ts';
import {
  bramble,
  freePort,
  startProgram,
  startServer,
  type Teardown,
  temporaryFolder,
} from '../support/processes.ts';
import { raspberryPi } from '../support/raspberry-pi.ts';

export const PI = { cluster: 'pi', node: 'pi1' } as const;

/** Lists the node in `targets`, a folder of Prometheus. */
export async function startPi(t: Teardown, targets: string): Promise<void> {
  const server = await startServer(t, { secure: true, flags: ['--cluster', PI.cluster, '--node', PI.node] });
  const keyFile = server.environment.BRAMBLE_KEY_FILE!;
  const gateway = await startGateway(t, [server.address], { flags: ['--open', '--key-file', keyFile] });
  const files = raspberryPi(t);
  // The unit of a virtual address is enabled, but does not run.
  mkdirSync(join(files, 'etc/systemd/system/multi-user.target.wants/bramble-vip@192.0.2.53.service'), {
    recursive: true,
  });
  const agent = await startAgent(t, server, {
    node: PI.node,
    flags: ['--gateway', gateway.url, '--sys-root', files],
  });
  const backups = temporaryFolder(t);
  const config = {
    ...{ prefix: PI.node, servers: server.address, key_file: keyFile, data: server.dataDir },
    ...{ folder: backups, state: backups, keep: 1, max_age_seconds: 3_600 },
    ...{ copy_to: '', copy_port: 22, ssh_key: '' },
  };
  const path = join(backups, 'config.json');
  writeFileSync(path, JSON.stringify(config));
  const { code, stderr } = await bramble(t, ['auto-backup', 'run', path]);
  if (code !== 0) throw new Error(stderr);

  const exporter = `127.0.0.1:${await freePort()}`;
  await startProgram(t, 'prometheus-node-exporter', [
    `--path.sysfs=${join(files, 'sys')}`,
    `--collector.textfile.directory=${backups}`,
    `--web.listen-address=${exporter}`,
  ]).errorLine(/Listening on/);
  const listed = (target: string): string => JSON.stringify([{ targets: [target], labels: PI }]);
  writeFileSync(join(targets, 'agents-pi.yml'), listed(new URL(agent.url).host));
  writeFileSync(join(targets, 'nodes-pi.yml'), listed(exporter));
}
