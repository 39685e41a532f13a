/** `bramble auto-backup run`, which bramble-backup.service starts: gives an automatic run its settings, its kind and its tools. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { findProgram } from '../../core/node/programs.ts';
import { fileAgeMs, TEST_REQUEST, TIMER } from '../../host/installation/backups.ts';
import { readJson } from '../../host/installation/files.ts';
import { NodeConfig } from '../../host/installation/node-config.ts';
import { BACKUP_DEFAULTS, type BackupFile, FIELDS } from '../../host/installation/schema.ts';
import type { Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { spawnSelf } from '../../host/process/self.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { AutomaticRun, type BackupTools } from './automatic-run.ts';
import { kindOfRun } from './retention.ts';

/** systemd gives this file the time at which a persistent timer has last elapsed. */
const TIMER_STAMP = `/var/lib/systemd/timers/stamp-${TIMER}`;
/** Exists while bramble-backup-retry.service runs the backup. */
const RETRY_FLAG = '/run/bramble-backup-retry/active';

export async function runCommand(context: Context): Promise<number> {
  const settings = readRunSettings(fromFolder(context.folder, context.positionals[0] as string));
  const timeMs = Date.now();
  const kind = kindOfRun({
    successMs: fileAgeMs(join(settings.state, 'local'), timeMs),
    timerMs: fileAgeMs(TIMER_STAMP, timeMs),
    testMs: fileAgeMs(TEST_REQUEST, timeMs),
  });
  const request = {
    kind,
    timeMs,
    isRetry: existsSync(RETRY_FLAG),
    report: (line: string) => context.output.line(line),
  };
  await new AutomaticRun(settings, realTools(context.entry, settings)).run(request);
  return EXIT.fine;
}

/**
 * The file and each of its fields are optional. By default, the name and the servers come from the files beside it, which
 * follow changes of members and addresses.
 */
export function readRunSettings(path: string): Required<BackupFile> {
  const fields = Object.entries(readJson(path) ?? {}).filter(([, value]) => value !== null);
  const types: Record<string, string> = FIELDS.backup;
  const refuse = (problem: string) => badConfiguration(`Cannot read ${path}: ${problem}`);
  for (const [name, value] of fields) {
    if (!Object.hasOwn(types, name))
      throw refuse(
        `it has the unknown key ${quoteExcerpt(name)}; valid keys are ${Object.keys(types).join(', ')}`,
      );
    if (name === 'keep' && !(Number.isInteger(value) && (value as number) >= 1))
      throw refuse(`"keep" must be a positive integer, not ${quoteExcerpt(value)}`);
    // A number in quotes works, since it is only passed on.
    if (types[name] === 'string' && typeof value !== 'string')
      throw refuse(`"${name}" must be a string, not ${quoteExcerpt(value)}`);
  }
  const given: Partial<BackupFile> = Object.fromEntries(fields);
  const node = new NodeConfig(dirname(path));
  const ownPrefix = (): string => {
    const { cluster = 'bramble', node: name = 'n1' } = node.read('server') ?? {};
    return `${cluster}-${name}`;
  };
  return {
    ...BACKUP_DEFAULTS,
    key_file: '/etc/bramble/cluster.key',
    data: '/var/lib/bramble',
    ...given,
    prefix: given.prefix ?? ownPrefix(),
    servers: given.servers ?? node.read('client')?.servers?.join(',') ?? '127.0.0.1',
  };
}

/** The backup and the restore each get a process of their own, which returns its memory when it ends. */
export function realTools(entry: string | null, settings: Required<BackupFile>): BackupTools {
  const { servers, key_file: keyFile, copy_to: copyTo, copy_port: port, ssh_key: sshKey, state } = settings;
  const connection = ['--servers', servers, '--key-file', keyFile, '--timeout', '60s'];
  const sshOptions = [
    ...['BatchMode=yes', 'ConnectTimeout=30', 'ServerAliveInterval=15', 'IdentitiesOnly=yes'],
    ...['StrictHostKeyChecking=accept-new', `UserKnownHostsFile=${state}/known_hosts`],
  ];
  return {
    async backUp(path) {
      await outputOf('back up the cluster', spawnSelf(entry, ['backup', path, ...connection], {}));
    },
    async restore(path, data) {
      await outputOf('restore the new backup', spawnSelf(entry, ['restore', path, '--data', data], {}));
    },
    async syncFileSystem(folder) {
      await tryTool('sync', ['--file-system', folder]);
    },
    sftp(commands) {
      const action = `copy the backup to ${copyTo}`;
      const program = findProgram('sftp');
      if (program === null) throw new CommandError(`Cannot ${action}: sftp is not installed`, EXIT.no);
      const options = ['-b', '-', '-P', String(port), '-i', sshKey, ...sshOptions.map((each) => `-o${each}`)];
      return outputOf(
        action,
        spawn(program, [...options, copyTo.replace(/:.*/, '')]),
        `${commands.join('\n')}\n`,
      );
    },
  };
}

async function outputOf(action: string, child: ChildProcess, input = ''): Promise<string> {
  // A program that fails early reads no input.
  child.stdin?.on('error', () => {}).end(input);
  const [[code, signal], stdout, stderr] = await Promise.all([
    once(child, 'close'),
    text(child.stdout as NodeJS.ReadableStream),
    text(child.stderr as NodeJS.ReadableStream),
  ]);
  if (code === 0) return stdout;
  throw new CommandError(
    `Cannot ${action}: ${stderr.trim() || `it ended with ${signal ?? `exit code ${code}`}`}`,
    EXIT.no,
  );
}
