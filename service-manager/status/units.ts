/**
 * Reads the state of this machine's `bramble-vip@`, `bramble-failover@` and `bramble-work@` units. That needs neither a
 * quorum nor a running unit, whose absence is what must show.
 */

import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { BlockList, isIPv4 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';
import process from 'node:process';
import { parseValue } from '../../core/client/recipes/layout.ts';
import { flagsOf, readArguments } from '../../host/installation/exec-start.ts';
import { NodeConfig } from '../../host/installation/node-config.ts';
import { CONFIG_FOLDER } from '../../host/installation/paths.ts';
import { parseUnitProperties, showArguments } from '../../host/linux/unit-properties.ts';
import { LateToolError, queryTool, tryTool } from '../../host/process/system-tool.ts';
import { type RescueRecord, rescuePath } from '../records/by-hand.ts';
import { aliasOf, lockOf, type NamedService } from '../records/names.ts';
import type { FailedWorker, Unit } from './facts.ts';

const UNIT_FILES = 'etc/systemd/system';
export const ENABLED_UNITS = `${UNIT_FILES}/multi-user.target.wants`;
const UNIT_NAME = /^(?:bramble-vip@(?<address>[\d.]+)|bramble-failover@(?<election>.+))\.service$/;
const SYSTEMCTL_TIMEOUT_MS = 2_000;
const REASON_CHARACTERS_MAX = 200;
/** A unit that keeps failing runs for a moment after each restart, which must not end its alert. */
const RESTARTS_MIN = 2;
const RESTARTED_US = 15_000_000;
const PROPERTIES = [
  'Id',
  'ActiveState',
  'SubState',
  'Result',
  'ExecMainStatus',
  'NRestarts',
  'ExecMainStartTimestampMonotonic',
] as const;

export type UnitStatus = Pick<Unit, 'state' | 'reason' | 'isRestarting'>;

/** Parses the output of `systemctl show`, by unit. A unit that waits for its restart after an error has failed. */
export function parseUnits(
  text: string,
  nowUs = Number(process.hrtime.bigint() / 1_000n),
): Map<string, UnitStatus> {
  const units = new Map<string, UnitStatus>();
  for (const properties of parseUnitProperties(text, PROPERTIES)) {
    const { Id, ActiveState, SubState, Result, ExecMainStatus } = properties;
    if (Id === '') continue;
    const causes: Readonly<Record<string, string>> = {
      'exit-code': `exited with ${ExecMainStatus}${['2', '78'].includes(ExecMainStatus) ? ' (bad configuration)' : ''}`,
      signal: `killed by signal ${ExecMainStatus}`,
      resources: 'a file that it needs is missing',
    };
    const isRestarting = SubState.includes('auto-restart') && Result !== 'success';
    const reason = `${causes[Result] ?? Result}${isRestarting ? ', and is restarting' : ''}`;
    const ranUs = nowUs - Number(properties.ExecMainStartTimestampMonotonic);
    if (ActiveState === 'failed' || isRestarting) units.set(Id, { state: 'failed', reason });
    else if (
      ActiveState !== 'inactive' &&
      Number(properties.NRestarts) >= RESTARTS_MIN &&
      ranUs < RESTARTED_US
    )
      units.set(Id, { state: 'running', reason: null, isRestarting: true });
    else units.set(Id, { state: ActiveState === 'inactive' ? 'stopped' : 'running', reason: null });
  }
  return units;
}

/** `names` may be patterns. The result is empty without systemd. Throws LateToolError if it does not respond. */
export async function showUnits(names: readonly string[]): Promise<Map<string, UnitStatus>> {
  const args = showArguments(PROPERTIES, names);
  const { stdout, problem } = await queryTool('systemctl', args, SYSTEMCTL_TIMEOUT_MS);
  return parseUnits(problem === null ? stdout : '');
}

type Interfaces = ReturnType<typeof networkInterfaces>;

function interfaceFor(address: string, interfaces: Interfaces): string | undefined {
  const isInSubnet = ({ family, cidr }: { family: string; cidr: string | null }): boolean => {
    if (family !== 'IPv4' || cidr === null || !isIPv4(address)) return false;
    const [own = '', prefix] = cidr.split('/');
    const subnet = new BlockList();
    subnet.addSubnet(own, Number(prefix));
    return subnet.check(address);
  };
  return Object.entries(interfaces).find(([, entries]) => entries?.some(isInSubnet))?.[0];
}

/** The interface on which someone has added this address without a lifetime. */
export async function findPermanent(address: string): Promise<string | undefined> {
  const args = ['-oneline', '-4', 'address', 'show', 'to', address, 'permanent'];
  return (await tryTool('ip', args, SYSTEMCTL_TIMEOUT_MS)).stdout.split(/\s+/)[1];
}

/** The reads that start a program. */
export interface UnitTools {
  showUnits(names: readonly string[]): Promise<Map<string, UnitStatus>>;
  findPermanent(address: string, isHolding: boolean): Promise<string | undefined>;
}

/** Adds the facts that only the unit of an address has. `folder` is its runtime directory. */
async function withAddressFacts(
  unit: Unit,
  folder: string,
  isHolding: boolean,
  interfaces: Interfaces,
  tools: UnitTools,
): Promise<Unit> {
  const device = interfaceFor(unit.name, interfaces);
  const known = device === undefined ? unit : { ...unit, device };
  const conflict = (await readFile(join(folder, 'conflict'), 'utf8').catch(() => '')).trim().slice(0, 17);
  if (conflict !== '') return { ...known, conflict };
  if (!withAddresses([unit], interfaces)[0]?.hasAddress) return known;
  const permanentOn = await tools.findPermanent(unit.name, isHolding);
  return permanentOn === undefined ? known : { ...known, device: permanentOn, isPermanent: true };
}

/** Updates `hasAddress`, which changes more often than a unit's state. */
export function withAddresses(units: readonly Unit[], interfaces?: Interfaces): Unit[] {
  const own = units.length === 0 ? [] : Object.values(interfaces ?? networkInterfaces()).flat();
  return units.map((unit) => ({ ...unit, hasAddress: own.some((one) => one?.cidr === `${unit.name}/32`) }));
}

const list = (folder: string): Promise<string[]> => readdir(folder).catch(() => []);

/** Any user may read the drop-ins, whether or not the unit runs. `file` is the unit's name. */
async function readFlags(root: string, file: string, name: string): Promise<readonly string[]> {
  const folder = join(root, UNIT_FILES, `${file}.d`);
  const dropIns = (await list(folder)).filter((each) => each.endsWith('.conf')).sort();
  const texts = await Promise.all(
    dropIns.map((each) => readFile(join(folder, each), 'utf8').catch(() => '')),
  );
  return flagsOf(readArguments(name, texts, {}));
}

async function hasFolderOrCommand(root: string, file: string, address: string): Promise<boolean> {
  const settings = new NodeConfig(join(root, CONFIG_FOLDER)).unitFiles('vip');
  const text = settings.find(({ name }) => name === `${address}.env`)?.text ?? '';
  return (
    /^\s*VIP_COMMAND=["' ]*[^"'\s]/m.test(text) || (await readFlags(root, file, address)).includes('--folder')
  );
}

/** Null without a rescue. A damaged record still counts as one. */
async function readRescueStart(root: string, lock: string): Promise<number | null> {
  const value = await readFile(join(root, rescuePath(lock)), 'utf8').catch(() => null);
  return value === null
    ? null
    : (parseValue<RescueRecord>({ value }, { startedAt: 'number' })?.startedAt ?? 0);
}

async function readNames(root: string, file: string): Promise<NamedService> {
  const { address, election = '' } = UNIT_NAME.exec(file)?.groups ?? {};
  const name = address ?? election;
  const flags = await readFlags(root, file, name);
  const alias = aliasOf(flags.findLast((_, at) => ['--unit', '--container'].includes(flags[at - 1] ?? '')));
  return { kind: address === undefined ? 'election' : 'address', name, ...(alias && { alias }) };
}

/** The enabled units, and the disabled ones that have left a drop-in. */
export async function readUnitNames(root = '/'): Promise<NamedService[]> {
  const enabled = await list(join(root, ENABLED_UNITS));
  const others = (await list(join(root, UNIT_FILES))).map((file) => file.replace(/\.d$/, ''));
  const files = [...new Set([...enabled, ...others])].filter((file) => UNIT_NAME.test(file));
  return Promise.all(
    files.map(async (file) => ({ ...(await readNames(root, file)), isDisabled: !enabled.includes(file) })),
  );
}

/** The names of the enabled `bramble-work@` units, whether or not they run. */
export const readWorkers = async (root: string): Promise<string[]> =>
  (await list(join(root, ENABLED_UNITS))).flatMap(
    (file) => /^bramble-work@(.+)\.service$/.exec(file)?.[1] ?? [],
  );

export interface NodeUnits {
  readonly units: Unit[];
  readonly workers: string[];
  readonly failedWorkers: FailedWorker[];
  /** Set if systemd has not responded in time, so that a failed unit would go unnoticed. */
  readonly isLate?: true;
}

export const readUnits = async (root = '/'): Promise<Unit[]> => (await readNodeUnits(root)).units;

/** The enabled units. `root` is the folder that holds the machine's /etc and /run. */
export async function readNodeUnits(
  root = '/',
  tools: UnitTools = { showUnits, findPermanent },
): Promise<NodeUnits> {
  const files = (await list(join(root, ENABLED_UNITS))).filter((file) => UNIT_NAME.test(file));
  const workers = await readWorkers(root);
  const fileOf = (worker: string): string => `bramble-work@${worker}.service`;
  const all = [...files, ...workers.map(fileOf)];
  // This machine's systemd knows nothing about the units below another root.
  const shown = root === '/' && all.length > 0 ? tools.showUnits(all) : Promise.resolve(new Map());
  const statuses: Map<string, UnitStatus> | null = await shown.catch((error: unknown) => {
    if (error instanceof LateToolError) return null;
    throw error;
  });
  const failedWorkers = workers.flatMap((name) => {
    const { state, reason, isRestarting } = statuses?.get(fileOf(name)) ?? {};
    return state === 'failed' || isRestarting ? { name, reason: reason ?? 'it keeps restarting' } : [];
  });
  const interfaces = files.length === 0 ? {} : networkInterfaces();
  const units = files.map(async (file): Promise<Unit> => {
    const names = await readNames(root, file);
    // systemd removes this folder when the unit stops, which also shows on a machine without D-Bus.
    const folder = join(root, 'run', file.split('@')[0] as string, names.name);
    const status = statuses?.get(file) ?? { state: existsSync(folder) ? 'running' : 'unknown', reason: null };
    const phase = (await readFile(join(folder, 'state'), 'utf8').catch(() => '')).trim();
    const primary = (await readFile(join(folder, 'with'), 'utf8').catch(() => '')).trim();
    const startedAt = await readRescueStart(root, lockOf(names));
    const hasService =
      names.kind === 'address' && !names.alias && (await hasFolderOrCommand(root, file, names.name));
    const basics = {
      ...names,
      hasAddress: false,
      ...status,
      ...(hasService && { hasService }),
      ...(primary !== '' && { with: primary }),
      ...(startedAt !== null && { rescue: { startedAt, isRunning: phase === 'rescuing' } }),
    };
    const unit =
      names.kind === 'address'
        ? await withAddressFacts(basics, folder, phase === 'holding', interfaces, tools)
        : basics;
    const marker = join(folder, 'unhealthy');
    // The check of a service that its owner has stopped may well fail.
    if (status.state !== 'running' || phase === 'stopped' || !existsSync(marker)) return unit;
    const text = (await readFile(marker, 'utf8').catch(() => '')).trim().slice(0, REASON_CHARACTERS_MAX);
    return { ...unit, state: 'unhealthy', reason: `the check ${text || 'fails'}` };
  });
  return {
    units: withAddresses(await Promise.all(units), interfaces),
    workers,
    failedWorkers,
    ...(statuses === null && { isLate: true }),
  };
}
