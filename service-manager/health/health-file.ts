/** Shows a unit's state to the node's agent, through files in its runtime directory that anyone may read. */

import { chmodSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { entriesOf } from '../../host/io/folder-entries.ts';
import type { Context } from '../../host/parsing/command.ts';
import type { CheckFailure } from './check-failure.ts';

/** Null removes the file. Does nothing outside bramble's units. */
export function writeUnitFile({ environment, output }: Context, name: string, text: string | null): void {
  const [folder] = environment.RUNTIME_DIRECTORY?.split(':') ?? [];
  if (environment.BRAMBLE_UNIT === undefined || folder === undefined) return;
  const path = `${folder}/${name}`;
  try {
    if (text === null) return rmSync(path, { force: true });
    writeFileSync(path, `${text}\n`);
    chmodSync(path, 0o644);
  } catch (error) {
    output.message(`Cannot update ${path}: ${(error as Error).message}`);
  }
}

/** While the check fails, the file `unhealthy` says how. `failure` is null for a healthy node. */
export function writeHealthFile(context: Context, failure: CheckFailure | null): void {
  writeUnitFile(context, 'unhealthy', failure?.cause ?? null);
}

/** Whether the current run of `bramble-vip@ADDRESS` has become a holder or a standby, or has failed its check. */
export const hasUnitSettled = (address: string): boolean =>
  ['state', 'unhealthy'].some((name) => existsSync(`/run/bramble-vip/${address}/${name}`));

/** Whether the current run of `bramble-failover@NAME` has chosen the files of its folder, or waits for the first ones. */
export const hasFolderSettled = (name: string): boolean => existsSync(`/run/bramble-failover/${name}/folder`);

/** Whether a unit of this machine holds its address or runs its service. */
export function holdsService(folders = ['/run/bramble-vip', '/run/bramble-failover']): boolean {
  const paths = folders.flatMap((folder) => entriesOf(folder).map((name) => `${folder}/${name}/state`));
  return paths.some((path) => {
    try {
      return /^(holding|last-resort|stopping|stopped|rescuing)$/m.test(readFileSync(path, 'utf8'));
    } catch {
      // The unit has just stopped.
      return false;
    }
  });
}
