/**
 * Starts an agent from its components (the server client, the peer agents, faults, metrics and the HTTP server), and
 * shuts it down on request.
 *
 * Invariant: the agent reverts leftover faults before it reports that it is listening, and its own faults before it
 * exits.
 */

import { join } from 'node:path';
import process from 'node:process';
import type { Logger } from 'bramble';
import { nodeClock } from '../core/node/clock.ts';
import { createLogger } from '../core/node/logger.ts';
import { portOf } from '../host/installation/addresses.ts';
import { NodeConfig } from '../host/installation/node-config.ts';
import { CONFIG_FOLDER } from '../host/installation/paths.ts';
import type { Context } from '../host/parsing/command.ts';
import { makeOwn } from '../host/parsing/paths.ts';
import { bootId } from '../host/process/boot-id.ts';
import { cannotListen, EXIT } from '../host/process/exit.ts';
import { watchParentPipe } from '../host/process/parent-pipe.ts';
import { writePidFile } from '../host/process/pid-file.ts';
import { onReadOnlyNotice } from '../host/process/read-only-notice.ts';
import { serviceManager } from '../host/process/systemd-notify.ts';
import { type AgentConfig, readAgentConfig } from './agent-config.ts';
import { agentRoutes } from './agent-routes.ts';
import { Watch } from './cluster/watch.ts';
import { Backups } from './collectors/backups.ts';
import { FormerMembers } from './collectors/former-members.ts';
import { type LocalServer, openLocalServer } from './collectors/local-server.ts';
import { recordMembers } from './collectors/members-file.ts';
import { OtherAgents } from './collectors/other-agents.ts';
import { OwnFacts } from './collectors/own-facts.ts';
import { Pi } from './collectors/pi.ts';
import { readJson } from './collectors/read-json.ts';
import { Recorder } from './collectors/recorder.ts';
import { UncleanExits } from './collectors/unclean-exits.ts';
import { Units } from './collectors/units.ts';
import { GuardedInjector } from './faults/guarded-injector.ts';
import { kernelTarget, peerAddresses } from './faults/kernel-route.ts';
import { hostOf } from './faults/local-address.ts';
import { NodeFaults } from './faults/node-faults.ts';
import { get } from './http/get.ts';
import { AgentServer } from './http/server.ts';
import { FaultValues } from './metrics/fault-values.ts';

const HEALTH_TIMEOUT_MS = 10_000;
const HEALTH_BYTES_MAX = 1_024;

/** Runs until shutdown is requested, and resolves to the exit code. */
export async function runAgent(context: Context): Promise<number> {
  const config = readAgentConfig(context);
  const logger = createLogger({ node: config.node });
  for (const warning of config.warnings) logger.log('warn', warning);
  const stopRequested = whenStopRequested();
  // Lock the directory before reverting anything in it, so that another running agent's faults are left alone.
  const directory = await makeOwn(config.directory, logger);
  const server = await openLocalServer({ address: config.server, keyFile: config.keyFile });
  const otherAgents = new OtherAgents(config.node, config.agents);
  const guardedInjector = new GuardedInjector({
    entry: context.entry,
    directory: config.directory,
    clock: nodeClock,
    logger,
    addresses: () => peerAddresses(server.status),
  });
  await guardedInjector.clearLeftovers();
  const nodeFaults = new NodeFaults({
    node: config.node,
    server,
    otherAgents,
    guardedInjector,
    clock: nodeClock,
    secret: config.token,
    findKernelTarget: async (fault) => server.status && kernelTarget(server.status, config.interface, fault),
    findLeader: () => watch.poll().then(() => watch.view().leader),
  });
  let address: string | null = null;
  const faultValues = new FaultValues();
  const recorder = new Recorder({ node: config.node, clock: nodeClock, server });
  const sensors = await openSensors(config, server);
  const watch: Watch = new Watch({
    recorder,
    ...sensors,
    node: config.node,
    clock: nodeClock,
    server,
    otherAgents,
    url: () => (address === null ? null : `http://${address}`),
    faults: async () => {
      const faults = await nodeFaults.list();
      faultValues.observe(faults, nodeClock.now(), () => watch.view());
      return faults;
    },
  });
  const components = {
    config,
    server,
    others: otherAgents,
    nodeFaults,
    faultValues,
    recorder,
    watch,
    ...sensors,
  };
  const http = new AgentServer(agentRoutes(components), logger);
  address = await listen(http, config);
  await watch.start();
  if (config.membersFile !== null) recordMembers(config.membersFile, server, logger);
  await endFaults(nodeFaults, logger);
  const removePidFile = await writePidFile(config.directory, logger);
  context.outliveStdout();
  await context.output.json({ event: 'listening', node: config.node, address, pid: process.pid });
  const manager = serviceManager(logger);
  manager.ready(() => checkHealth(`http://${address}/healthz`));
  logger.log('info', 'stopping', { because: await stopRequested });
  manager.stopping();
  watch.stop();
  await endFaults(nodeFaults, logger);
  await guardedInjector.close();
  await http.close();
  await server.close();
  await removePidFile();
  await directory.release();
  return EXIT.fine;
}

async function openSensors(
  { node, server, gateway, sysRoot: root, directory }: AgentConfig,
  local: LocalServer,
) {
  const pi = new Pi(root);
  const exits = new UncleanExits(directory, await bootId());
  const own = new OwnFacts({ clock: nodeClock, server: local, pi, exits, gateway, sysRoot: root });
  onReadOnlyNotice(node, server, () => own.noteReadOnlyDisk());
  const sensors = { pi, own, units: new Units(nodeClock, root) };
  const config = new NodeConfig(join(root, CONFIG_FOLDER));
  // The agent of a lab on the same machine has nothing to do with the installed node.
  try {
    const installed = config.read('server');
    if (installed?.node !== node || (portOf(installed.listen ?? '') || portOf(server)) !== portOf(server))
      return sensors;
  } catch {
    return sensors;
  }
  return {
    ...sensors,
    backups: new Backups({ config, root, directory }),
    formerMembers: new FormerMembers(config),
  };
}

/** The server would expire its faults anyway, but an operator who starts or stops an agent expects a clean node. */
async function endFaults(nodeFaults: NodeFaults, logger: Logger): Promise<void> {
  await nodeFaults.clearAll({ here: true }).catch((error: Error) => {
    logger.log('warn', `Some faults stay active until they expire: ${error.message}`);
  });
}

/** Probes this agent at its own address. Resolves to the problem, or to null if it is healthy. */
async function checkHealth(url: string): Promise<string | null> {
  try {
    await readJson(await get(url, HEALTH_TIMEOUT_MS), HEALTH_BYTES_MAX);
    return null;
  } catch (error) {
    return `${url}: ${(error as Error).message}`;
  }
}

async function listen(http: AgentServer, { listen: address }: AgentConfig): Promise<string> {
  const host = hostOf(address);
  try {
    const { port } = await http.listen(host, Number(address.slice(address.lastIndexOf(':') + 1)));
    return `${host.includes(':') ? `[${host}]` : host}:${port}`;
  } catch (error) {
    throw cannotListen(address, error);
  }
}

/** Resolves to the reason for shutdown: a signal name, or the parent's exit. */
function whenStopRequested(): Promise<string> {
  return new Promise((resolve) => {
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => resolve(name));
    watchParentPipe(() => resolve('parent gone'));
  });
}
