/** Keeps a unit that bramble no longer runs from starting by itself, and undoes that if bramble adopts it again. */

import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { createFolder, removeFile, replaceWithLink } from '../../core/node/durable-files.ts';
import { writeFile } from '../../host/installation/files.ts';
import { changeUnitLinks } from '../../host/installation/unit-links.ts';
import { entriesOf, wantsLinks } from '../../host/io/folder-entries.ts';
import { readUnitState, systemctl, type UnitState, unitList } from './unit-state.ts';

export const UNITS = '/etc/systemd/system';

interface Changes {
  /** The unit, and the sockets and timers that start it, if they were enabled. */
  readonly disabled: readonly string[];
  /** `disable` does not reach the links of a generator, such as PostgreSQL's. These links to /dev/null override them. */
  readonly masks: readonly string[];
}

/** It lasts until the next boot, which is enough for a changed address or a reinstalled bramble. */
const recordOf = (id: string): string => `/run/bramble-leases/${id}.off`;

/** Resolves to the command that restores the former setting. */
export async function turnOff(state: UnitState): Promise<string> {
  const { Id: id, FragmentPath, SourcePath } = state;
  const triggers = unitList(state.TriggeredBy);
  const generated = entriesOf('/run/systemd').filter((name) => name.startsWith('generator'));
  const links = [...generated.map((name) => `/run/systemd/${name}`), '/usr/lib/systemd/system']
    .flatMap((folder) => wantsLinks(folder))
    .filter((link) => basename(link) === id);
  const isInitScript = SourcePath.startsWith('/etc/init.d/');
  // The unit comes last, because systemd refuses to start a socket whose service already runs.
  const disabled = [...(await Promise.all(triggers.map(readUnitState))), state]
    .filter((each) => (each === state && isInitScript ? links.length > 0 : each.UnitFileState === 'enabled'))
    .map(({ Id }) => Id);
  const masks = isInitScript ? [] : links.map((link) => `${UNITS}/${basename(dirname(link))}/${id}`);
  const file = existsSync(FragmentPath) ? realpathSync(FragmentPath) : null;
  if (triggers.length > 0) await systemctl('stop', '--', ...triggers);
  if (disabled.length > 0) await changeUnitLinks(['disable', '--', ...disabled], systemctl);
  // `disable` also removes the link to a unit file outside systemd's folders.
  if (file !== null && (await readUnitState(id)).LoadState === 'not-found')
    await changeUnitLinks(['link', file], systemctl);
  for (const mask of masks) {
    createFolder(dirname(mask));
    replaceWithLink(mask, '/dev/null');
  }
  writeFile(recordOf(id), JSON.stringify({ disabled, masks } satisfies Changes));
  const commands = [
    ...(masks.length > 0 ? [`rm -f ${masks.join(' ')}`, 'systemctl daemon-reload'] : []),
    disabled.length > 0 ? `systemctl enable --now ${disabled.join(' ')}` : `systemctl start ${id}`,
  ];
  return commands.map((command) => `sudo ${command}`).join(' && ');
}

/** Call this only once the unit has its guard. */
export async function turnBackOn(id: string): Promise<void> {
  if (!existsSync(recordOf(id))) return;
  const { disabled, masks } = JSON.parse(readFileSync(recordOf(id), 'utf8')) as Changes;
  for (const path of [...masks, recordOf(id)]) removeFile(path);
  if (disabled.length > 0)
    await changeUnitLinks(['enable', '--now', '--no-block', '--', ...disabled], systemctl);
}
