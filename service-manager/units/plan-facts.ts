/** Reads what a plan must know besides the two descriptions. It changes nothing, and works without the cluster. */

import { isOutage } from '../../core/client/request/retry.ts';
import { type Client, connect } from '../../core/index.ts';
import { type AgentView, readAgentView } from '../../host/installation/agent-view.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { runTool } from '../../host/process/system-tool.ts';
import { type Forecast, readForecast, readSave } from '../folder/forecast.ts';
import type { Place } from '../folder/local-folder.ts';
import type { PreferredNode } from '../life-cycle/preference.ts';
import { hasSave } from '../records/folders.ts';
import { preferredNode } from '../service/prefer-flags.ts';
import { type Description, lockOfUnit, type UnitId, unitName } from './description.ts';
import { isEnabled, isFromInventory, readOverride, settingsFile } from './installed.ts';
import type { Target } from './rules.ts';
import type { SettingName } from './settings.ts';

const TIMEOUT_MS = 3_000;

export interface Facts {
  readonly id: UnitId;
  readonly origin: 'enable' | 'set' | 'disable' | 'inventory';
  /** The settings that the command gives or unsets. */
  readonly named: readonly SettingName[];
  /** Whether the owner wants this node's files to be the first. */
  readonly isFirst: boolean;
  readonly state: 'running' | 'stopped' | 'failed';
  readonly isEnabled: boolean;
  /** Whether an inventory has written the present settings. */
  readonly isDeclared: boolean;
  /** Whether the files change in a way that the descriptions may not show, as when the folder has a new owner. */
  readonly hasOtherChange: boolean;
  /** The .env file after the change. */
  readonly file: { readonly path: string; readonly text: string };
  /** The owner's drop-in that replaces the command line, and what the unit runs with it after the change. */
  readonly override: { readonly path: string; readonly description: Description } | null;
  readonly preference: { readonly node: PreferredNode; readonly members: AgentView['nodes'] } | null;
  readonly folder: Forecast | null;
  /** Whether the service has a save; null if the cluster did not respond. It is read only for a unit without a folder. */
  readonly hasSave: boolean | null;
  /** Whether the folder has yet to be created, although the adopted unit or the container runs on this node. */
  readonly runsWithoutFolder: boolean;
  /** The warnings from the inspection of the unit, the container and the folder. */
  readonly findings: readonly string[];
}

export const readProperty = async (id: UnitId, name: string): Promise<string> =>
  (await runTool('systemctl', 'show', `--property=${name}`, '--value', unitName(id))).trim();

/** The caller adds what only its request can tell. */
export async function readFacts(id: UnitId, origin: Facts['origin'], target?: Target): Promise<Facts> {
  const state = await readProperty(id, 'ActiveState');
  const { prefer, 'client-name': clientName = null } = target?.wanted.settings ?? {};
  const text = target?.file ?? '';
  const override = readOverride(id, text);
  const hasNoFolder =
    target !== undefined &&
    id.template !== 'work' &&
    (override?.description ?? target.wanted).folder === null;
  return {
    id,
    origin,
    named: [],
    isFirst: false,
    state: state === 'failed' ? state : state === 'inactive' ? 'stopped' : 'running',
    isEnabled: isEnabled(id),
    isDeclared: isFromInventory(id),
    hasOtherChange: false,
    file: { path: thisNode.path(settingsFile(id)), text },
    override,
    preference: prefer
      ? { node: preferredNode(prefer.trim(), clientName, 0), members: await readMembers() }
      : null,
    folder: null,
    hasSave:
      hasNoFolder &&
      (await withNodeClient((client) => hasSave(client, lockOfUnit(id)), TIMEOUT_MS).catch(
        (error: unknown) => (isOutage(error) ? null : false),
      )),
    runsWithoutFolder: false,
    findings: [],
  };
}

/** Empty if this node's agent does not respond. */
async function readMembers(): Promise<AgentView['nodes']> {
  const agent = thisNode.read('agent')?.listen;
  return (agent === undefined ? null : await readAgentView(agent, TIMEOUT_MS))?.nodes ?? [];
}

export async function withNodeClient<T>(
  work: (client: Client) => Promise<T>,
  timeoutMs?: number,
): Promise<T> {
  const servers = [...(thisNode.read('client')?.servers ?? [])];
  const client = await connect({ servers, key: thisNode.secret('client.key'), timeoutMs });
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

/** Null if the folder cannot be read. `former` is a lock whose saves and markers are about to become those of `lock`. */
export async function readFolderFacts(
  lock: string,
  place: Place,
  { former = lock, timeoutMs = TIMEOUT_MS } = {},
): Promise<Forecast | null> {
  const save = await withNodeClient(async (client) => {
    const own = await readSave(client, lock);
    return own.head === null && former !== lock ? readSave(client, former) : own;
  }, timeoutMs).catch(() => null);
  return readForecast(former, place, save).catch(() => null);
}

export const withFirstMark = (forecast: Forecast): Forecast => ({
  ...forecast,
  situation: { ...forecast.situation, first: { name: forecast.situation.name, mayBeEmpty: true } },
});
