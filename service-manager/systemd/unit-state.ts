/** Reads what systemd knows of a service, and decides whether bramble could stop that service in every case. */

import { basename } from 'node:path';
import { parseUnitProperties, showArguments, type UnitProperties } from '../../host/linux/unit-properties.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { findDaemonClient } from '../job/daemon-clients.ts';

/** A package's upgrade reloads systemd, which takes seconds on a Pi. */
export const SYSTEMCTL_TIMEOUT_MS = 30_000;

/** SD_MESSAGE_UNIT_SUCCESS in sd-messages.h. */
const UNIT_SUCCESS_MESSAGE = '7ad2d189f7e94e70a38c781354912448';

const PROPERTIES = [
  ...(['Id', 'LoadState', 'Type', 'Slice', 'ExecStart', 'ExecCondition', 'TimeoutStopUSec'] as const),
  ...([
    'PAMName',
    'RemainAfterExit',
    'RootDirectory',
    'RootImage',
    'Transient',
    'UnitFileState',
    'FragmentPath',
    'SourcePath',
    'DropInPaths',
  ] as const),
  ...(['ConsistsOf', 'Wants', 'WantedBy', 'RequiredBy', 'BoundBy', 'UpheldBy', 'TriggeredBy'] as const),
  ...(['ActiveState', 'Job', 'MainPID', 'ControlGroup', 'NRestarts', 'Result', 'ConditionResult'] as const),
  ...(['ExecMainCode', 'ExecMainStatus', 'InvocationID', 'SubState', 'FreezerState'] as const),
];

export type UnitState = UnitProperties<(typeof PROPERTIES)[number]>;

/** Its message continues "Cannot run UNIT:". */
export class UnitError extends Error {}

export const unitList = (value: string): string[] => value.split(' ').filter((name) => name !== '');

export async function systemctl(...args: readonly string[]): Promise<string> {
  const { stdout, problem } = await tryTool('systemctl', args, SYSTEMCTL_TIMEOUT_MS);
  if (problem !== null) throw new UnitError(`systemctl ${args[0]} failed: ${problem}`);
  return stdout;
}

export const parseUnitState = (text: string): UnitState =>
  parseUnitProperties(text, PROPERTIES)[0] as UnitState;

export async function readUnitState(name: string): Promise<UnitState> {
  if (/@(\.service)?$/.test(name))
    throw new UnitError(
      `it is a template. Name one instance of: systemctl list-units --all '${name.split('@')[0]}@*'`,
    );
  return parseUnitState(await systemctl(...showArguments(PROPERTIES, [name])));
}

/** Whether the unit has stopped, and systemd has no plan to start it. */
export const isAtRest = ({ ActiveState, Job }: UnitState): boolean =>
  ['inactive', 'failed'].includes(ActiveState) && Job === '';

/** Identifies the unit's present run once systemd says that its start has succeeded. Otherwise null. */
export const instanceOf = ({ ActiveState, InvocationID }: UnitState): string | null =>
  ['active', 'reloading', 'refreshing'].includes(ActiveState) ? InvocationID : null;

/**
 * Whether the run that `state` describes has ended without a failure. systemd forgets that at the next start, by default
 * after 100 ms, so usually only its journal still knows. In doubt, the run has failed.
 */
export async function hasEndedCleanly({ SubState, Result, InvocationID }: UnitState): Promise<boolean> {
  if (SubState === 'auto-restart') return Result === 'success';
  const matches = ['_PID=1', `INVOCATION_ID=${InvocationID}`, `MESSAGE_ID=${UNIT_SUCCESS_MESSAGE}`];
  const { stdout } = await tryTool(
    'journalctl',
    ['--quiet', '--output=cat', ...matches],
    SYSTEMCTL_TIMEOUT_MS,
  );
  return stdout !== '';
}

export const programOf = ({ ExecStart }: UnitState): string => /path=(.*?) ;/.exec(ExecStart)?.[1] ?? '';

/** The path of the unit's cgroup. Each dash in the name of a slice stands for a parent. */
export function cgroupOf({ Id, Slice }: UnitState): string {
  const parts = Slice === '-.slice' ? [] : basename(Slice, '.slice').split('-');
  return ['', ...parts.map((_, at) => `${parts.slice(0, at + 1).join('-')}.slice`), Id].join('/');
}

/** Returns why bramble cannot run this unit, or null. */
export function findUnitProblem(state: UnitState): string | null {
  const { Id, LoadState } = state;
  if (LoadState === 'not-found') return 'systemd has no such unit. Install its package on this node';
  if (LoadState === 'masked') return `it is masked. To undo that, run: sudo systemctl unmask ${Id}`;
  if (LoadState !== 'loaded') return `systemd cannot load it. For the cause, run: systemctl status ${Id}`;
  if (!Id.endsWith('.service')) return 'it is no service. Name the service that it starts';
  if (
    /^(bramble([-.]|$)|systemd-|(dbus|dbus-broker|sshd?|NetworkManager|networking|dhcpcd)\.service)/.test(Id)
  )
    return 'every node needs it, also as a standby';
  const commands = [...state.ExecStart.matchAll(/argv\[\]=(.*?) ; ignore_errors=/g)];
  const [client] = commands.flatMap(([, line = '']) => findDaemonClient(line.split(' ')) ?? []);
  if (client?.startsWith('podman')) return 'it runs Podman, whose containers bramble cannot stop';
  if (client?.startsWith('docker') || /^(dockerd|containerd)$/.test(basename(programOf(state))))
    return 'it runs Docker, whose containers would outlive it. Disable that unit, and use --container NAME --adopt';
  if (state.Type === 'oneshot' || client !== undefined) return describeStarter(state);
  if (state.PAMName !== '')
    return 'PAMName= moves its processes into a session, where bramble cannot stop them';
  if (/^(su|runuser)$/.test(basename(programOf(state))) && !/ -u /.test(state.ExecStart))
    return 'it starts a login session, where bramble cannot stop its processes. Give the unit User= instead';
  if (state.FreezerState === 'frozen' && isAtRest(state))
    return `it was killed while frozen, so systemd refuses to start or thaw it. Reboot this node, or run: sudo systemctl reset-failed ${Id}; sudo systemctl disable ${Id} && sudo systemctl enable ${Id}`;
  if (state.Transient === 'yes') return 'it is transient, so systemd would forget it when it stops';
  return null;
}

function describeStarter({ ConsistsOf, Wants, RemainAfterExit }: UnitState): string {
  const parts = unitList(ConsistsOf || Wants).filter((name) => name.endsWith('.service'));
  if (parts.length === 0 && RemainAfterExit === 'yes')
    return 'it only sets something up, so it has no process that bramble could stop. Name the unit that keeps running, or run this one on every node and move only an address, without --unit';
  if (parts.length === 0)
    return 'it only runs a command and ends. Name the unit that keeps running, or use bramble once for a periodic job';
  const flags = parts.sort().map((name) => `--unit ${basename(name, '.service')}`);
  return `it only starts other units. Use ${flags.join(' or ')}`;
}
