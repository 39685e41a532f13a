/** `bramble doctor` diagnoses this node and suggests fixes. */

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import process from 'node:process';
import { readKeyFile } from '../../core/node/keys-file.ts';
import { readServers } from '../../host/connection/client.ts';
import { DATA_FOLDER, SERVER_CONFIG } from '../../host/installation/paths.ts';
import type { Output } from '../../host/io/output.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { findDefaultConfig } from '../../host/parsing/default-config.ts';
import { JSON_FLAG } from '../../host/parsing/flags.ts';
import { readInsecure } from '../../host/parsing/insecure.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { readSettings } from '../../host/parsing/read-settings.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { type Finding, ok, unlessLate, warning, wrong } from '../../node-manager/doctor/finding.ts';
import { readServerConfig, type ServerConfig } from '../../node-manager/server/server-config.ts';
import { STATUS } from './cluster.ts';
import { SERVER } from './server.ts';

interface InstalledPaths {
  readonly config: string;
  readonly data: string;
}

/** The configuration file and data directory that the Debian package's systemd unit uses. */
const INSTALLED_PATHS: InstalledPaths = { config: SERVER_CONFIG, data: DATA_FOLDER };

const COLOURS = { ok: 'green', warning: 'yellow', wrong: 'red' } as const;
/** The findings of checks that could not determine their subject. */
const UNDETERMINED = /^unknown disk type$|^synchronization status unknown$/;

export const DOCTOR: Command = {
  words: ['doctor'],
  family: 'local',
  summary: 'Diagnose this node and suggest fixes',
  details: [
    `CONFIG is the server’s configuration file; the default is ${INSTALLED_PATHS.config}, if it exists. Variables such as BRAMBLE_DATA apply as they do to the server.`,
    'On a machine without a server, doctor checks the cluster that bramble join has saved, or the one in BRAMBLE_SERVERS with BRAMBLE_KEY_FILE or BRAMBLE_INSECURE.',
    'Checks the configuration, the encryption keys, the disk (with a few small writes), the backups, the clock, system limits, the server, and the units’ .env files for lines without effect. It also reports a bramble unit that has failed or still runs the program from before an upgrade, a port that ufw blocks, a cloned disk, and a service whose nodes differ in its settings, package, image or files in /etc. A check that gets no response in time is a warning.',
    'The cluster’s problems follow, as in bramble status; a failure has the state wrong. With --json, each line is {"about","state","text","remedy"}, and a problem also has "code" and "where".',
  ],
  positionals: [{ name: 'CONFIG', optional: true, isSecretFile: true }],
  flags: [JSON_FLAG],
  exits: [EXIT.no],
  exitNotes: [
    '1 a check of this machine failed, writes have stalled, or no leader serves. Warnings exit with 0, and so do the cluster’s other failures, such as another node that is down or a failing service.',
  ],
  examples: ['sudo bramble doctor', 'bramble doctor n1.json --json'],
  run: (context) => runDoctor(context),
};

/** `installedPaths`: the default paths of a server installed on this machine. */
export async function runDoctor(context: Context, installedPaths = INSTALLED_PATHS): Promise<number> {
  const { output, settings } = context;
  const checks = runChecks(context, installedPaths);
  let hasFailedCheck = false;
  for (;;) {
    const { done, value } = await checks.next();
    if (done) return value && !hasFailedCheck ? EXIT.fine : EXIT.no;
    hasFailedCheck ||= value.state === 'wrong' && value.code === undefined;
    await (settings.switch('json') ? output.json(value) : printFinding(output, value));
  }
}

async function printFinding(output: Output, { about, state, text, remedy }: Finding): Promise<void> {
  // Scripts know only three states, so in a pipe a check without a result stays "ok".
  const isUnknown = output.isTerminal && state === 'ok' && (about === 'agents' || UNDETERMINED.test(text));
  const label = isUnknown ? output.colour('dim', 'unknown') : output.colour(COLOURS[state], state.padEnd(7));
  await output.line(`${label}  ${about}: ${text}`);
  if (remedy !== null) await output.line(`         → ${remedy.replaceAll('\n', '\n           ')}`);
}

/**
 * Yields each finding as soon as it is available, so that output appears while slow checks run. Returns whether the
 * cluster can write.
 */
async function* runChecks(
  context: Context,
  installedPaths: InstalledPaths,
): AsyncGenerator<Finding, boolean> {
  const { version, environment, output, settings } = context;
  yield ok('program', `bramble ${version}, Node ${process.version}`);
  const [{ checkDisk }, { checkMachine }, { checkOwnServer, checkServers }] = await Promise.all([
    import('../../node-manager/doctor/disk.ts'),
    import('../../node-manager/doctor/machine.ts'),
    import('../../node-manager/doctor/servers.ts'),
  ]);
  const { checkUnitSettings } = await import('../../node-manager/doctor/unit-settings.ts');
  const { NodeConfig } = await import('../../host/installation/node-config.ts');
  yield* checkUnitSettings(new NodeConfig(dirname(installedPaths.config)), context.commands);
  const { assessUnits } = await import('../../node-manager/doctor/services.ts');
  const { showUnits } = await import('../../service-manager/status/units.ts');
  const showsAliases = output.isTerminal && !settings.switch('json');
  const options = { version, agents: environment.BRAMBLE_AGENTS, showsAliases };
  const target = serversFromEnvironment(context, installedPaths) ?? readConfig(context, installedPaths);
  if ('about' in target) yield target;
  else if ('node' in target) {
    yield ok('configuration', `server ${target.node} of cluster ${target.cluster}`);
    yield await checkKey(target, context);
    yield* await checkDisk(target.dataDir);
    if (target.dataDir === INSTALLED_PATHS.data) yield* checkInstallation(target);
  }
  yield* await checkMachine();
  if ('about' in target) return false;
  yield* await unlessLate('unit', showUnits(['bramble*']).then(assessUnits));
  const check =
    'node' in target ? await checkOwnServer(target, options) : await checkServers(target, options);
  // `checkInstallation` has reported this node's own backup, with the cause.
  const own = 'node' in target ? target.node : null;
  yield* check.findings.filter(({ code, where }) => code !== 'backup-failed' || where !== own);
  return check.isAvailable;
}

/** The checks of a node with the Debian package. */
async function* checkInstallation(config: ServerConfig): AsyncGenerator<Finding> {
  const { checkBackups } = await import('../../node-manager/doctor/backups.ts');
  yield* await unlessLate('backups', checkBackups(config));
  const { checkReplacedProgram } = await import('../../node-manager/doctor/replaced-program.ts');
  yield* await unlessLate('upgrade', checkReplacedProgram());
  yield* await unlessLate('firewall', checkFirewall(config));
}

async function checkFirewall(config: ServerConfig): Promise<Finding[]> {
  const [{ adviseOnUfw }, { readUnits }] = await Promise.all([
    import('../../host/installation/ufw.ts'),
    import('../../service-manager/status/units.ts'),
  ]);
  const hasVirtualAddress = (await readUnits()).some(({ kind }) => kind === 'address');
  const servicePorts = await (await import('../../node-manager/doctor/service-ports.ts')).findServicePorts();
  const advice = await adviseOnUfw(config.listen, { hasVirtualAddress, servicePorts });
  return advice === null ? [] : [warning('firewall', advice.text, advice.remedy)];
}

/** Variables that are set only for a server. */
const SERVER_VARIABLES = ['BRAMBLE_CONFIG', 'BRAMBLE_DATA', 'BRAMBLE_LISTEN', 'BRAMBLE_NODE'];

/** Returns the cluster that client commands use, or null if there is none or this machine has its own server. */
function serversFromEnvironment(
  context: Context,
  installedPaths: InstalledPaths,
): { servers: string[]; keyFile: string | null } | null {
  const { positionals, commands, environment, folder } = context;
  const isSet = (variable: string): boolean => (environment[variable] ?? '') !== '';
  const hasLocalServer =
    positionals.length > 0 || existsSync(installedPaths.config) || SERVER_VARIABLES.some(isSet);
  if (hasLocalServer || !(isSet('BRAMBLE_SERVERS') || findDefaultConfig(environment))) return null;
  const settings = readSettings({
    command: STATUS,
    commands,
    flags: new Map(),
    environment,
    folder,
    findDefaultConfig: () => findDefaultConfig(environment),
  });
  const keyFile = readInsecure(settings) ? null : fromFolder(folder, settings.text('key-file') as string);
  return { servers: readServers({ settings }), keyFile };
}

/** Returns the configuration that the server would read, or a finding that explains why it would not start. */
function readConfig(
  { positionals, commands, environment, folder }: Context,
  installedPaths: InstalledPaths,
): ServerConfig | Finding {
  const file = positionals[0] ?? (existsSync(installedPaths.config) ? installedPaths.config : null);
  const flags = new Map<string, string>();
  if (file !== null) flags.set('config', file);
  if (file === installedPaths.config) flags.set('data', installedPaths.data);
  try {
    return readServerConfig(readSettings({ command: SERVER, commands, flags, environment, folder }), folder);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const remedy = `correct ${file ?? 'the variables, or pass the configuration file'}, then restart the server`;
    return wrong('configuration', error.message, remedy);
  }
}

async function checkKey(config: ServerConfig, { environment }: Context): Promise<Finding> {
  if (config.keyFile === null) {
    return warning(
      'key',
      'not set: anyone who can send a datagram to this server has full access',
      'create one with bramble key new, and start all servers with it',
    );
  }
  try {
    const { warnings } = await readKeyFile(config.keyFile, ['cluster']);
    if (warnings.length === 0) return ok('key', `${config.keyFile}, which only its owner can read`);
    return warning('key', warnings.join('; '), `chmod 600 ${config.keyFile}`);
  } catch (error) {
    const remedy = environment.BRAMBLE_KEY_FILE
      ? 'the path comes from BRAMBLE_KEY_FILE: unset it if it is meant for client commands'
      : 'copy the key that the other servers use, or for a new cluster create one with bramble key new';
    return wrong('key', (error as Error).message, remedy);
  }
}
