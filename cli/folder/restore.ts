/** `bramble folder restore`: makes a version, or any folder, the files of a service. */

import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import process from 'node:process';
import { escapeControls } from '../../core/base/printable.ts';
import type { Client } from '../../core/index.ts';
import { withClient } from '../../host/connection/client.ts';
import { confirm, notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { whileStopped } from '../../service-manager/control/maintenance.ts';
import { findFailedStart, hasCandidate } from '../../service-manager/control/next-start.ts';
import { contentIdOf, equalsSave } from '../../service-manager/folder/compare.ts';
import { forgetEdits } from '../../service-manager/folder/edits.ts';
import { STATE_FOLDER } from '../../service-manager/folder/exclusions.ts';
import { predictCopy, readForecast, readSave } from '../../service-manager/folder/forecast.ts';
import { nameCopy } from '../../service-manager/folder/keep-save.ts';
import {
  findExcess,
  fingerprintOf,
  type LocalFolder,
  type Place,
} from '../../service-manager/folder/local-folder.ts';
import { readMarker, updateMarker } from '../../service-manager/folder/markers.ts';
import type { Entries } from '../../service-manager/folder/replay.ts';
import { countFiles } from '../../service-manager/folder/survey.ts';
import { whileExclusive } from '../../service-manager/folder/takeover.ts';
import { Totals } from '../../service-manager/folder/walk.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import { localTime } from '../times.ts';
import { labelOf } from './label.ts';
import { replaceSave } from './replace-save.ts';
import { takeSnapshot } from './snapshot.ts';
import {
  type Choice,
  choose,
  describeError,
  failing,
  findPlace,
  openPlace,
  THIS_NODE,
  warnOfNamesake,
} from './versions.ts';

export function restoreVersion(context: Context, name: string, version: string): Promise<number> {
  const label = labelOf(context, name);
  const use = async (client: Client): Promise<void> => {
    await refuseFormerHolder(context, client);
    const { hadCandidate } = await restore(context, client, name, version).catch(
      failing(`Cannot restore "${label}" from ${version}`),
    );
    await requireStart(
      findFailedStart(client, name, (text) => notice(context, text), hadCandidate),
      label,
    );
  };
  return withClient(context, use, { endless: true });
}

/** Every failure has the one exit code that says that the files are restored, because a script must not repeat that. */
async function requireStart(failedStart: Promise<string | null>, label: string): Promise<void> {
  const failure = await failedStart.then(
    (problem) => problem && `"${label}" has not started with this version: ${problem}`,
    (error: unknown) => `it is unknown whether "${label}" has started: ${describeError(error)}`,
  );
  if (failure !== null)
    throw new CommandError(
      escapeControls(`The files are restored, but ${failure}; see bramble status`),
      EXIT.notStarted,
    );
}

async function restore(
  context: Context,
  client: Client,
  name: string,
  version: string,
): Promise<{ hadCandidate: boolean }> {
  const { settings, output, environment } = context;
  const label = labelOf(context, name);
  warnOfNamesake(context, version);
  const place = findPlace(context, name);
  const choice = await choose(
    context,
    name,
    (await isFutureCopy(client, name, version, place)) ? THIS_NODE : version,
  );
  const home = place === null && choice.type === 'copy' ? choice.home : await openPlace(place, name);
  await access(home.path, constants.W_OK);
  const snapshot = await takeSnapshot(choice.type === 'save' ? choice.sourceIn(client) : choice.source);
  const totals = new Totals(snapshot.entries.values());
  const excess = findExcess(totals);
  if (excess !== null) throw new Error(excess);
  if (totals.files === 0 && !settings.switch('allow-empty'))
    throw new Error('it has no files. To start the service without any, add --allow-empty');
  // This also fails in an outage. The wait for the lock would outlast that, and restore the files unexpectedly late.
  const hadCandidate = await hasCandidate(client, name);
  const preparedBy =
    choice.type === 'other' ? [0, process.geteuid?.() ?? 0, Number(environment.SUDO_UID ?? 0)] : null;
  // A signal closes the client, which releases the lock.
  const options = {
    label,
    signal: new AbortController().signal,
    report: (text: string) => notice(context, text),
  };
  const replaced = await whileStopped(client, name, options, async (lock) => {
    const copy = await replaceSave({
      client,
      lock,
      home,
      snapshot,
      preparedBy,
      warn: (text) => output.message(text),
    });
    await resolveNewer(context, choice);
    await resolveAhead(home, snapshot.entries).catch(() => {});
    return copy;
  });
  const source = snapshot.name === undefined ? version : `${snapshot.name} of ${localTime(snapshot.savedAt)}`;
  const lines = [
    `Restored ${countFiles(totals.files)} from ${source}. The next holder starts "${label}" with this version.`,
    ...(replaced === null
      ? []
      : [
          `The replaced files are in ${home.path}/${STATE_FOLDER}/${replaced}. To undo this, restore ${replaced} on this node.`,
        ]),
  ];
  await confirm(
    context,
    { name, version: snapshot.name ?? version, files: totals.files, replaced },
    lines.join('\n'),
  );
  return { hadCandidate };
}

/**
 * Whether this node's files will get this path at its next takeover. A plan prints it without knowing which node takes
 * over first. A copy's bare name does not count, because the owner may mean another node's.
 */
async function isFutureCopy(
  client: Client,
  name: string,
  path: string,
  place: Place | null,
): Promise<boolean> {
  if (place === null || dirname(path) !== join(place.path, STATE_FOLDER) || existsSync(path)) return false;
  return predictCopy(await readForecast(name, place, await readSave(client, name))) === basename(path);
}

/** The copy is no longer a loss. It stays under another name, because it may have files that the service excludes. */
async function resolveNewer(context: Context, choice: Choice): Promise<void> {
  if (choice.type !== 'copy' || !/^(newer|damaged)-/.test(choice.name)) return;
  await nameCopy(choice.home, `${STATE_FOLDER}/${choice.name}`, 'original').then(
    (name) =>
      notice(context, `The copy ${choice.name} is now named ${name}, so that status no longer reports it.`),
    (error: unknown) =>
      context.output.message(
        `Warning: ${choice.name} is reported until you delete it: ${describeError(error)}`,
      ),
  );
}

/** If the owner has chosen this node's unsaved files, they must not be reported as lost or unused. */
async function resolveAhead(home: LocalFolder, save: Entries): Promise<void> {
  await whileExclusive(home, async () => {
    const marker = await readMarker(home);
    const listing = await home.list();
    if (marker?.phase !== 'held' || !(await equalsSave(home, listing, save))) return;
    if (marker.isAhead)
      await updateMarker(home, { ...marker, isAhead: undefined, contentId: contentIdOf(save) });
    await forgetEdits(home, marker, fingerprintOf(listing));
  });
}
