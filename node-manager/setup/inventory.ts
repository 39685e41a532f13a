/**
 * Prints this node's cluster as an Ansible inventory. Only the entries of its units need
 * sudo, whose password prompt would end up in the redirected output.
 */

import { userInfo } from 'node:os';
import { stringify } from 'yaml';
import {
  AGENT_PORT,
  GATEWAY_ADDRESS,
  hostOf,
  localAddress,
  portOf,
} from '../../host/installation/addresses.ts';
import { readAgentView } from '../../host/installation/agent-view.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { notice, print } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { backupVariables } from '../backup/automatic.ts';
import { describeUnits } from './inventory-units.ts';

const AGENT_TIMEOUT_MS = 10_000;
const SERVER_PORT = 7_700;

type Mapping = { readonly [key: string]: unknown };

export async function inventory(context: Context): Promise<number> {
  const refuse = (reason: string) => new CommandError(`Cannot print an inventory: ${reason}`, EXIT.no);
  const server = thisNode.read('server');
  if (server?.node === undefined || server.listen === undefined)
    throw refuse('this machine is not a node. Run: ssh NODE bramble inventory > inventory.yml');
  const agent = thisNode.agentAddress(server.listen);
  const view = await readAgentView(localAddress(agent), AGENT_TIMEOUT_MS);
  if (view === null) throw refuse(`the agent does not respond at ${agent}. Run sudo bramble doctor`);
  // site.yml removes the members that an inventory lacks, so the list must be current.
  if (view.leader === null || !view.nodes.some(({ id }) => id === server.node))
    throw refuse('this node has no leader, so it may not know all members. Run sudo bramble doctor');
  const gateway = thisNode.gatewayAddress();
  const user = context.environment.SUDO_USER || userInfo().username;
  const vars = {
    ansible_user: user,
    ...(server.cluster === 'bramble' ? {} : { bramble_cluster: server.cluster }),
    ...(portOf(agent) === AGENT_PORT ? {} : { bramble_agent_port: portOf(agent) }),
    ...(gateway === GATEWAY_ADDRESS ? {} : { bramble_gateway_listen: gateway }),
    ...(server.allowFaultInjection === true ? { bramble_fault_injection: true } : {}),
    ...backupVariables(),
  };
  const services = await readAgentView(localAddress(agent), AGENT_TIMEOUT_MS, undefined, '/api/services');
  const units = await describeUnits(context, server.node, services?.nodes ?? view.nodes);
  const result = describeCluster(view.nodes, server.node, vars, units);
  const header = '# Prometheus and Grafana run on the hosts of the group monitoring, which need 2 GB each.';
  await print(context, result, `${header}\n${formatYaml(result)}`);
  notice(
    context,
    'Save this as ansible/inventory.yml. Then run in that folder: ansible-playbook site.yml --ask-become-pass',
  );
  return EXIT.fine;
}

/** Prometheus and Grafana go on `monitor` and on one more node, because a host cannot report its own failure. */
export function describeCluster(
  nodes: readonly { readonly id: string; readonly address: string }[],
  monitor: string,
  vars: Mapping,
  units: ReadonlyMap<string, Mapping> = new Map(),
): Mapping {
  const hosts = nodes.map(({ id, address }) => {
    const port = portOf(address) === SERVER_PORT ? {} : { bramble_port: portOf(address) };
    return [id, { ansible_host: hostOf(address), ...port, ...units.get(id) }];
  });
  const monitors = [...new Set([monitor, ...nodes.map(({ id }) => id)])].slice(0, 2);
  const children = {
    bramble: { hosts: Object.fromEntries(hosts) },
    monitoring: { hosts: Object.fromEntries(monitors.map((id) => [id, {}])) },
  };
  return { all: { children, vars } };
}

/** Ansible reads YAML 1.1. An empty mapping is left blank, so that the owner can add lines below it. */
export function formatYaml(mapping: Mapping): string {
  return stringify(mapping, (_key, value) => (JSON.stringify(value) === '{}' ? null : value), {
    version: '1.1',
    defaultKeyType: 'PLAIN',
    defaultStringType: 'QUOTE_DOUBLE',
    doubleQuotedAsJSON: true,
    aliasDuplicateObjects: false,
    nullStr: '',
  }).trimEnd();
}
