/**
 * The container of an address or a service on this node: its checks in `enable`, and its adoption. Adopting only clears
 * the restart policy. The unit stops a running container when it starts, before it reads the folder.
 *
 * Invariant: a restart policy is on record before it is cleared.
 */

import { thisNode } from '../../host/installation/node-config.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { Container } from '../container/container.ts';
import { Engine } from '../container/engine.ts';
import { reviewMounts } from '../container/mounts.ts';
import type { Place } from '../folder/local-folder.ts';
import { type Owners, readContainerOwners, readOwners } from '../folder/owners.ts';
import type { Description, UnitId } from './description.ts';
import { type InventoryEntry, textOf } from './entry.ts';
import { findFolderUnit, readDescription } from './installed.ts';

/** The stop timeout is the container's own. An inventory gives `adopts` in place of the flag. */
export async function verifyContainer(
  context: Context,
  unit: UnitId,
  name: string,
  { folder, adopts = context.settings.switch('adopt') }: { folder: Place | null; adopts?: boolean },
): Promise<{ stopTimeoutMs: number; isRunning: boolean; warnings: string[] }> {
  const container = new Container(name, readDescription(unit).environment.DOCKER_HOST);
  try {
    const state = await container.verify();
    container.requireSuitable(adopts ? { ...state, restartPolicy: null } : state);
    const review = folder && (await reviewMounts(container, state.mounts, folder.path));
    const warning = review?.problem ?? review?.leftBehind;
    return {
      stopTimeoutMs: state.stopTimeoutMs,
      isRunning: state.pid !== null,
      warnings: warning ? [warning] : [],
    };
  } catch (error) {
    return container.refuse(error);
  }
}

/** Resolves to whether the container had a restart policy. */
export async function adoptContainer(
  context: Context,
  { container: name, environment }: Description,
  isDryRun = false,
): Promise<boolean> {
  if (name === null) return false;
  const container = new Container(name, environment.DOCKER_HOST);
  const refuse = (error: unknown): never => container.refuse(error);
  const { id, restartPolicy, composeFiles } = await container.verify().catch(refuse);
  if (restartPolicy === null) return false;
  if (isDryRun) return true;
  thisNode.setAdoption(name, { restartPolicy, composeFiles });
  await container.engine.clearRestartPolicy(id).catch(refuse);
  // If a power cut brought the policy back, the container would start at boot without the lock.
  await tryTool('sync', ['--file-system', '/var/lib/docker']);
  const advice =
    composeFiles &&
    ` Give its service restart: "no" in ${composeFiles}, or the policy returns when Compose recreates it.`;
  notice(context, `Cleared the restart policy "${restartPolicy}" of container ${name}.${advice ?? ''}`);
  return true;
}

/** Whether an inventory's entry has `adopt`, in any of Ansible's spellings. */
export function declaresAdoption(entry: InventoryEntry, { container }: Description): boolean {
  const adopts = /^(1|t|true|y|yes|on)$/i.test(textOf(entry.adopt));
  if (adopts && container === null) throw new Error('adopt requires a container');
  return adopts;
}

/** Applies --adopt, once the unit's settings are saved. */
export async function adoptIfRequested(context: Context, unit: UnitId): Promise<void> {
  if (context.settings.switch('adopt'))
    await adoptContainer(context, {
      ...readDescription(unit),
      container: context.settings.text('container'),
    });
}

export const isAdopted = ({ container }: Description): boolean =>
  container !== null && thisNode.adoption(container) !== null;

/** What `disable` prints. It does not restore the policy itself, because another node may run the service. */
export function describeRestartPolicy(unit: UnitId): string[] {
  const { container } = readDescription(unit);
  const { restartPolicy, composeFiles } = (container !== null && thisNode.adoption(container)) || {};
  if (restartPolicy === undefined) return [];
  return [
    `Container ${container} stays stopped, also at boot. Once no other node runs it, restore its restart policy with: sudo docker update --restart ${restartPolicy} ${container} && sudo docker start ${container}`,
    ...(composeFiles ? [`Then give its service restart: ${restartPolicy} in ${composeFiles} again.`] : []),
  ];
}

/** How this node's unit restores the owners of a lock's folder. Without its engine, a container's keep their numbers. */
export async function findUnitOwners(lock: string): Promise<Owners> {
  const { container, environment } = findFolderUnit(lock);
  if (container === null) return readOwners();
  const inspect = async () => (await new Engine(environment.DOCKER_HOST).inspect(container)).runAs;
  return readContainerOwners(await inspect().catch(() => ({ uids: [], gids: [] })));
}
