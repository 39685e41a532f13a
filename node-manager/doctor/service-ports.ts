/** Finds the ports on which this node's services listen, so that `doctor` can compare them with the firewall. */

import { readFileSync } from 'node:fs';
import type { Port } from '../../host/installation/ufw.ts';
import { queryTool } from '../../host/process/system-tool.ts';
import { listGuards } from '../../service-manager/systemd/guard.ts';
import { lockOfUnit, unitName } from '../../service-manager/units/description.ts';
import { enabledUnits, readDescription } from '../../service-manager/units/installed.ts';

const TOOL_TIMEOUT_MS = 3_000;
/** Linux gives the UDP sockets of clients, including bramble's own, a port from here on. */
const EPHEMERAL_PORT_MIN = 32_768;

/** `sockets` is the output of `ss -Hlntup`. `serviceOf` names the service to which a listener belongs. */
export function parseServicePorts(
  sockets: string,
  serviceOf: (host: string, pid: string) => string | undefined,
): Port[] {
  const ports = new Map<string, Port>();
  for (const [, kind, host = '', port, pid = ''] of sockets.matchAll(
    /^(tcp|udp)(?: +\S+){3} +(\S+):(\d+) .*?pid=(\d+)/gm,
  )) {
    const [protocol, number] = [kind as Port['protocol'], Number(port)];
    if (/^(127\.|\[(?!::\]))/.test(host) || (protocol === 'udp' && number >= EPHEMERAL_PORT_MIN)) continue;
    const service = serviceOf(host, pid);
    if (service !== undefined) ports.set(`${number}/${protocol}`, { number, protocol, service });
  }
  return [...ports.values()];
}

function cgroupOf(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cgroup`, 'utf8');
  } catch {
    // The process has just exited.
    return '';
  }
}

/** Only a holder runs its service, so a standby finds none of its ports. */
export async function findServicePorts(): Promise<Port[]> {
  const services: { name: string; cgroup: string }[] = [];
  for (const unit of enabledUnits().filter(({ template }) => template !== 'work')) {
    const { container } = readDescription(unit);
    const id =
      container &&
      (await queryTool('docker', ['inspect', '--format={{.Id}}', container], TOOL_TIMEOUT_MS)).stdout.trim();
    const adopted = listGuards().find(({ lock }) => lock === lockOfUnit(unit));
    services.push({ name: unit.name, cgroup: id || adopted?.id || unitName(unit) });
  }
  if (services.length === 0) return [];
  const { stdout } = await queryTool('ss', ['-Hlntup'], TOOL_TIMEOUT_MS);
  return parseServicePorts(
    stdout,
    (host, pid) => services.find(({ name, cgroup }) => name === host || cgroupOf(pid).includes(cgroup))?.name,
  );
}
