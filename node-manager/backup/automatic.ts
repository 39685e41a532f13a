/**
 * Enables, configures and disables a node's backup timer. The files are those of the Ansible role, so site.yml replaces
 * these settings instead of adding to them.
 */

import { existsSync, statfsSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { makeDurable, removeEmptyFolder, removeFile } from '../../core/node/durable-files.ts';
import { findProgram } from '../../core/node/programs.ts';
import { type BackupStep, ENABLE_COMMAND, TEST_REQUEST, TIMER } from '../../host/installation/backups.ts';
import { readText, writeFile } from '../../host/installation/files.ts';
import { thisNode } from '../../host/installation/node-config.ts';
import { BACKUP_DEFAULTS, type BackupSettings } from '../../host/installation/schema.ts';
import { changeUnitLinks } from '../../host/installation/unit-links.ts';
import { requireRoot } from '../../host/installation/units.ts';
import { confirm, notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { parseLongDuration } from '../../host/parsing/durations.ts';
import { fromFolder, shellWord } from '../../host/parsing/paths.ts';
import { badConfiguration, CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import { runTool, tryTool } from '../../host/process/system-tool.ts';

const SERVICE = 'bramble-backup.service';
const RETRY_SERVICE = 'bramble-backup-retry.service';
/** The magic numbers of FAT, exFAT and FUSE, through which exFAT and NTFS may also be mounted. */
const FILE_SYSTEMS_WITHOUT_OWNERS = [0x4d44, 0x2011bab0, 0x65735546];
const MOUNT_ADVICE =
  'Its file system has no owners. Mount it in /etc/fstab with the options uid=bramble,umask=077,nofail, and at a path that this user may enter, such as /mnt/usb';
/** The name sorts before the owner's drop-ins, which therefore win. */
const dropInOf = (unit: string): string => `/etc/systemd/system/${unit}.d/10-bramble.conf`;

/** The step of `init` and `join`. A node works without backups, so a failure is only a warning. */
export async function enableBackups(context: Context): Promise<void> {
  try {
    await enableTimer();
    const { folder, copy_to: copyTo } = thisNode.backupSettings();
    const advice = `To copy them to another machine, run:\n  ${ENABLE_COMMAND} --copy-to USER@HOST:FOLDER`;
    notice(context, `Nightly backups go to ${folder}${copyTo ? ` and to ${copyTo}.` : `. ${advice}`}`);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    context.output.message(`Warning: this node takes no backups. ${error.message}`);
  }
}

const enableTimer = () => changeUnitLinks(['enable', '--now', TIMER]);

export async function enableCommand(context: Context): Promise<number> {
  const changes = readChanges(context);
  requireRoot(context);
  if (!thisNode.has('client.json'))
    throw badConfiguration(
      `Cannot enable backups: ${thisNode.path('client.json')} does not exist. Run sudo bramble init or sudo bramble join first`,
    );
  const schedule = context.settings.text('schedule')?.trim() ?? null;
  if (schedule !== null) await checkSchedule(schedule);
  const previous = thisNode.backupSettings();
  const settings = { ...previous, ...changes };
  const { folder, keep, copy_to: copyTo } = settings;
  await prepareFolder(folder);
  if (copyTo !== '') await createSshKey(settings);
  const restoreFolder = changes.folder === undefined ? null : allowFolder(folder, previous.folder);
  if (schedule !== null) writeFile(dropInOf(TIMER), `[Timer]\nOnCalendar=\nOnCalendar=${schedule}\n`);
  // Otherwise the last copy to the former destination would count for this one.
  if (copyTo !== previous.copy_to) removeFile(join(settings.state, 'remote'));
  thisNode.setBackupSettings(changes);
  await runTool('systemctl', 'daemon-reload');
  await enableTimer();
  notice(context, 'The timer is enabled. Taking a backup to test the settings.');
  const { failedStep, said } = await backUpNow(settings);
  if (failedStep === null) {
    await confirm(context, { enabled: true, folder, keep, copyTo: copyTo || null }, said);
    return EXIT.fine;
  }
  if (failedStep === 'local' && restoreFolder !== null && folder !== previous.folder) {
    await restoreFolder();
    const advice = `Backups still go to ${previous.folder}; any other settings are saved. To try again, repeat this command`;
    throw new CommandError(`${said}\n${advice}`, EXIT.no);
  }
  const advice = `The settings are saved. To test them again, run: ${ENABLE_COMMAND}`;
  const lines = [said, ...(failedStep === 'remote' ? await keyAdvice(settings) : []), advice];
  throw new CommandError(lines.join('\n'), EXIT.no);
}

/** Opens the unit's sandbox for `folder`. Returns the function that makes `former` the backup folder again. */
function allowFolder(folder: string, former: string): () => Promise<void> {
  const path = dropInOf(SERVICE);
  const dropIn = existsSync(path) ? readText(path) : null;
  writeFile(path, `[Unit]\nRequiresMountsFor="${folder}"\n[Service]\nReadWritePaths="${folder}"\n`);
  return async () => {
    if (dropIn === null) removeFile(path);
    else writeFile(path, dropIn);
    thisNode.setBackupSettings({ folder: former });
    await runTool('systemctl', 'daemon-reload');
  };
}

/** Refuses a folder that cannot work, because saving it would end the backups into the former one. */
async function prepareFolder(folder: string): Promise<void> {
  const isNew = !existsSync(folder);
  if (isNew) {
    // On FAT and exFAT, this creates the folder but cannot set its owner.
    const { problem } = await tryTool('install', [
      '-d',
      '-m',
      '0700',
      '-o',
      'bramble',
      '-g',
      'bramble',
      folder,
    ]);
    if (!existsSync(folder)) throw new CommandError(`Cannot create ${folder}: ${problem}`, EXIT.no);
    makeDurable(folder);
  }
  const user = ['--reuid=bramble', '--regid=bramble', '--init-groups'];
  const passes = async (...test: string[]) =>
    (await tryTool('setpriv', [...user, 'test', ...test])).problem === null;
  if (await passes('-d', folder, '-a', '-w', folder)) return;
  const remedy = (await passes('-d', folder))
    ? `Choose a new folder with --folder. If nothing else uses this one, run instead: sudo chown bramble: ${shellWord(folder)}`
    : `It is not a folder, or that user may not enter ${dirname(folder)}. Choose another with --folder`;
  const hasNoOwners = FILE_SYSTEMS_WITHOUT_OWNERS.includes(statfsSync(folder).type);
  if (isNew) removeEmptyFolder(folder);
  throw badConfiguration(
    `The user bramble cannot write to ${folder}, so no setting was changed. ${hasNoOwners ? MOUNT_ADVICE : remedy}`,
  );
}

async function checkSchedule(text: string): Promise<void> {
  const refuse = (rule: string) =>
    wrongUsage(
      `bramble auto-backup enable: --schedule must ${rule}, such as 03:00 or "*-*-* 00/6:00", not ${JSON.stringify(text)}`,
    );
  const result = /^[\w*][ -~]*$/.test(text)
    ? await tryTool('systemd-analyze', ['calendar', '--iterations=2', text])
    : null;
  if (result?.problem !== null) throw refuse('be a systemd calendar expression');
  if (!result.stdout.includes('#2:')) throw refuse('be a time that recurs');
}

/** Returns the fields of backup.json that the flags change. The rules are those of the role's preflight.yml. */
function readChanges({ settings, folder: base }: Context): Partial<BackupSettings> {
  const demand = (isMet: boolean, flag: string, rule: string): void => {
    if (!isMet) throw wrongUsage(`bramble auto-backup enable: --${flag} ${rule}`);
  };
  const changes: Partial<BackupSettings> = settings.switch('no-copy') ? { copy_to: '' } : {};
  const copyTo = settings.text('copy-to')?.trim();
  if (copyTo !== undefined) {
    demand(!settings.switch('no-copy'), 'copy-to', 'and --no-copy are mutually exclusive');
    demand(!/:\d+[:/]/.test(copyTo), 'copy-to', 'takes no port; pass that with --copy-port');
    demand(
      /^\w[^@:\s]*@[^@:/\s]+:[^"\p{Cc}]*$/u.test(copyTo),
      'copy-to',
      `must be USER@HOST:FOLDER, such as backup@nas.local:bramble, not ${JSON.stringify(copyTo)}`,
    );
    changes.copy_to = copyTo;
  }
  const port = settings.number('copy-port');
  if (port !== null) {
    demand(port >= 1 && port <= 65_535, 'copy-port', 'must be 1 to 65535');
    changes.copy_port = port;
  }
  const keep = settings.number('keep');
  if (keep !== null) {
    demand(keep >= 1, 'keep', 'must be at least 1; bramble auto-backup disable ends the backups');
    changes.keep = keep;
  }
  const maxAge = settings.text('max-age');
  if (maxAge !== null) {
    changes.max_age_seconds = (parseLongDuration(maxAge) ?? 0) / 1_000;
    demand(changes.max_age_seconds > 0, 'max-age', 'must be a number with its unit, such as 36h or 8d');
  }
  const folder = settings.text('folder');
  if (folder !== null) {
    const path = fromFolder(base, folder);
    demand(/^\/[^"%\\\p{Cc}]+$/u.test(path), 'folder', 'must be a folder without ", % or \\ in its path');
    demand(
      !/^\/(var\/lib|etc)\/bramble(\/|$)/.test(path),
      'folder',
      'must be outside /var/lib/bramble and /etc/bramble',
    );
    demand(
      !/^(\/var)?\/tmp(\/|$)/.test(path),
      'folder',
      'must not be a temporary folder, because the system deletes old files there',
    );
    changes.folder = path;
  }
  return changes;
}

async function createSshKey({ ssh_key: path }: BackupSettings): Promise<void> {
  if (findProgram('sftp') === null)
    throw badConfiguration('Copies need sftp: run sudo apt install openssh-client');
  if (!existsSync(path))
    await runTool('ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-C', 'bramble-backup', '-f', path);
  await runTool('chown', 'bramble:', path);
  makeDurable(path);
  if (existsSync(`${path}.pub`)) makeDurable(`${path}.pub`);
}

/** `said` is what the run has printed. */
async function backUpNow(settings: BackupSettings): Promise<{ failedStep: BackupStep | null; said: string }> {
  // A run that has already begun has the old settings.
  await runTool('systemctl', 'stop', RETRY_SERVICE, SERVICE);
  const storedAt = () => statSync(join(settings.state, 'local'), { throwIfNoEntry: false })?.mtimeMs;
  const before = storedAt();
  writeFile(TEST_REQUEST, '');
  const since = `--since=@${(Date.now() / 1_000).toFixed(3)}`;
  const { problem } = await tryTool('systemctl', ['start', SERVICE]);
  await tryTool('journalctl', ['--sync']);
  const { stdout } = await tryTool('journalctl', ['--identifier=bramble-backup', since, '--output=cat']);
  const said = stdout.trim();
  if (problem === null) return { failedStep: null, said: said || 'Stored and verified a backup.' };
  return { failedStep: storedAt() === before ? 'local' : 'remote', said: said || problem };
}

async function keyAdvice({ copy_to: copyTo, ssh_key: key }: BackupSettings): Promise<string[]> {
  const publicKey = (await runTool('ssh-keygen', '-y', '-f', key)).trim();
  return [
    `If ${copyTo.split(':')[0]} does not accept this node’s key yet, add this line to ~/.ssh/authorized_keys there:`,
    `restrict,command="internal-sftp" ${publicKey}`,
  ];
}

export async function disableCommand(context: Context): Promise<number> {
  requireRoot(context);
  await changeUnitLinks(['disable', '--now', TIMER]);
  await runTool('systemctl', 'stop', SERVICE);
  await tryTool('systemctl', ['reset-failed', SERVICE]);
  const environment = await runTool('systemctl', 'show', '--property=Environment', '--value', SERVICE);
  const metrics = /METRICS_FOLDER=([^"\n]+?)(?:"| \w+=|$)/m.exec(environment)?.[1];
  if (metrics !== undefined) removeFile(join(metrics, 'bramble-backup.prom'));
  const text = `This node takes no more backups. Those in ${thisNode.backupSettings().folder} stay.`;
  await confirm(context, { enabled: false }, text);
  return EXIT.fine;
}

/** The Ansible variables with which site.yml keeps this node's settings. Defaults are omitted. */
export function backupVariables(): Record<string, string | number> {
  const settings = thisNode.backupSettings();
  const variables: Record<string, string | number> = {};
  for (const name of ['folder', 'keep', 'copy_to', 'copy_port'] as const)
    if (settings[name] !== BACKUP_DEFAULTS[name]) variables[`bramble_backup_${name}`] = settings[name];
  if (settings.max_age_seconds !== BACKUP_DEFAULTS.max_age_seconds)
    variables.bramble_backup_max_age_hours = settings.max_age_seconds / 3_600;
  const timer = existsSync(dropInOf(TIMER)) ? readText(dropInOf(TIMER)) : '';
  const schedule = /^OnCalendar=(.+)$/m.exec(timer)?.[1];
  return schedule === undefined ? variables : { ...variables, bramble_backup_schedule: schedule };
}
