/** `bramble gateway token`, `token list`, `token revoke` and `limit`: they edit and show API tokens and their limits. */

import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { quoteExcerpt } from '../../core/base/excerpt.ts';
import { USER_FILE_BYTES_MAX } from '../../core/base/limits.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { commitDraft, removeFile } from '../../core/node/durable-files.ts';
import { type Warn, withJsonField } from '../../core/node/user-file.ts';
import { withClient } from '../../host/connection/client.ts';
import { columns } from '../../host/io/record-text.ts';
import type { Context } from '../../host/parsing/command.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { camelCase } from '../../host/parsing/read-settings.ts';
import { badConfiguration, CommandError, EXIT, wrongUsage } from '../../host/process/exit.ts';
import {
  type Limits,
  limitsPathOf,
  readLimits,
  requirementOf,
  TABLES,
  type Table,
  warnOfUnknownNames,
} from './limits-file.ts';
import {
  DEFAULT_RIGHTS,
  type Principal,
  parseEntries,
  parseTokens,
  RIGHTS,
  type Right,
  readTokensFile,
  type TokenEntry,
} from './tokens.ts';
import { countUsage } from './usage.ts';

/** How often a command tries to lock the file while another command is editing it. */
const LOCK_ATTEMPTS = 100;
const LOCK_RETRY_INTERVAL_MS = 50;

const pathOf = ({ settings, folder }: Context): string =>
  fromFolder(folder, settings.text('tokens') as string);

export async function createToken(context: Context): Promise<number> {
  const { settings, positionals, output } = context;
  const name = positionals[0] as string;
  if (name === '' || escapeControls(name) !== name) {
    throw wrongUsage('bramble gateway token: NAME must not be empty or have control characters');
  }
  const may = settings.list('may') as readonly Right[] | null;
  const invalidRight = may?.find((right) => !RIGHTS.includes(right));
  if (invalidRight !== undefined) {
    throw wrongUsage(`bramble gateway token: --may has "${invalidRight}"; it takes ${RIGHTS.join(', ')}`);
  }
  const prefixes = settings.list('prefixes');
  const reachesAll = settings.switch('all-names');
  if (reachesAll && prefixes !== null)
    throw wrongUsage('bramble gateway token: --prefixes and --all-names are mutually exclusive');
  const token = randomBytes(24).toString('base64url');
  const renew = (previous: TokenEntry | undefined): TokenEntry & { readonly may: readonly Right[] } => {
    const scope = reachesAll ? undefined : (prefixes ?? previous?.prefixes);
    return { token, may: may ?? previous?.may ?? DEFAULT_RIGHTS, ...(scope && { prefixes: scope }) };
  };
  const replaced = await edit(context, name, renew);
  const entry = renew(replaced);
  if (replaced !== undefined) {
    const names = entry.prefixes ? `the prefixes ${entry.prefixes.join(',')}` : 'all names';
    const rights = entry.may.join(',') || 'none';
    output.message(
      escapeControls(`Replaced token "${name}". The new one has the rights ${rights} for ${names}.`),
    );
  }
  warnOfOverlaps(context, name, readPrincipals(pathOf(context)));
  if (settings.switch('json')) await output.json({ name, ...entry });
  else await output.line(token);
  return EXIT.fine;
}

/** `team1` also reaches `team10/`. Which of the two tokens was created first does not matter. */
function warnOfOverlaps({ output }: Context, name: string, principals: readonly Principal[]): void {
  const own = principals.filter((principal) => principal.name === name);
  for (const other of principals.filter((principal) => principal.name !== name)) {
    const overlaps = (wide: Principal, narrow: Principal): string[] =>
      (wide.prefixes ?? []).flatMap((prefix) =>
        (narrow.prefixes ?? [])
          .filter((inner) => inner.startsWith(prefix))
          .map(
            (inner) =>
              `the prefix "${prefix}" of token "${wide.name}" also reaches "${inner}" of token "${narrow.name}"`,
          ),
      );
    const [overlap] = own.flatMap((principal) => [
      ...overlaps(principal, other),
      ...overlaps(other, principal),
    ]);
    if (overlap !== undefined)
      output.message(
        escapeControls(
          `Warning: ${overlap}. If they must not share names, give each a prefix that ends in a separator, such as team1/`,
        ),
      );
  }
}

const readPrincipals = (path: string, warn?: Warn): Principal[] => [
  ...parseTokens(readTokensFile(path), path, warn).values(),
];

export async function limitToken(context: Context): Promise<number> {
  const { settings, positionals, output } = context;
  const name = positionals[0] as string;
  const tokensPath = pathOf(context);
  const changes: Record<string, number | string> = {};
  for (const flag of [...TABLES, 'ttl', 'requests-per-second']) {
    const number = settings.number(flag);
    if (number === null) continue;
    const value = flag === 'ttl' ? formatDuration(number) : number;
    const requirement = requirementOf(camelCase(flag), value);
    if (requirement !== null) throw wrongUsage(`bramble gateway limit: --${flag} must be ${requirement}`);
    changes[camelCase(flag)] = value;
  }
  const hasChanges = Object.keys(changes).length > 0;
  if (!hasChanges && !settings.switch('clear'))
    throw wrongUsage('bramble gateway limit: give a limit, such as --keys 1000, or --clear');
  const path = limitsPathOf(tokensPath);
  const isKnown = readPrincipals(tokensPath).some((principal) => principal.name === name);
  // The limits of a revoked token can still be cleared.
  if (!isKnown && (hasChanges || !readLimits(path).has(name)))
    throw new CommandError(`Cannot limit ${quoteExcerpt(name)}: ${tokensPath} has no such token`, EXIT.no);
  let limits: Limits = {};
  // The file has no secrets, and the gateway may run as another user.
  await editFile(path, { subject: 'limits', mode: 0o644 }, (oldBytes) => {
    const previous = readLimits(path, oldBytes).get(name);
    limits = { ...(settings.switch('clear') ? {} : previous), ...changes };
    return withJsonField(oldBytes, name, hasChanges ? limits : undefined);
  });
  if (settings.switch('json')) await output.json({ name, limits });
  else await output.line(`${escapeControls(name)}: ${describeLimits(limits)}`);
  return EXIT.fine;
}

type UsageByTable = Partial<Record<Table, number>>;

function describeLimits(limits: Limits, usage: UsageByTable = {}): string {
  const parts = TABLES.flatMap((table) =>
    limits[table] === undefined
      ? []
      : `${table} ${usage[table] === undefined ? '' : `${usage[table]} of `}${limits[table]}`,
  );
  if (limits.ttl !== undefined) parts.push(`TTL ${limits.ttl}`);
  if (limits.requestsPerSecond !== undefined) parts.push(`${limits.requestsPerSecond} requests/s`);
  return parts.join(', ') || 'no limits';
}

/** The list is useful without a cluster, so a failure is only reported. */
async function readUsage(
  context: Context,
  principals: readonly Principal[],
  limits: ReadonlyMap<string, Limits>,
): Promise<Map<string, UsageByTable>> {
  const usage = new Map<string, UsageByTable>();
  const wanted = principals.flatMap((principal) =>
    TABLES.filter((table) => limits.get(principal.name)?.[table] !== undefined).map((table) => ({
      principal,
      table,
    })),
  );
  if (wanted.length === 0) return usage;
  await withClient(context, async (client) => {
    for (const { principal, table } of wanted)
      usage.set(principal.name, {
        ...usage.get(principal.name),
        [table]: await countUsage(client, principal, table),
      });
  }).catch((error: Error) => context.output.message(`Cannot show the usage: ${error.message}`));
  return usage;
}

export async function listTokens(context: Context): Promise<number> {
  const { settings, output } = context;
  const principals = readPrincipals(pathOf(context), output.message);
  const limitsPath = limitsPathOf(pathOf(context));
  const limits = readLimits(limitsPath);
  warnOfUnknownNames(limitsPath, limits, principals, output.message);
  const usage = await readUsage(context, principals, limits);
  if (settings.switch('json')) {
    for (const { name, may, prefixes } of principals)
      await output.json({ name, may, prefixes, limits: limits.get(name), usage: usage.get(name) });
    return EXIT.fine;
  }
  const rows = principals.map(({ name, may, prefixes }) => [
    ...[name, may.join(','), prefixes?.join(',') ?? '(all)'].map(escapeControls),
    describeLimits(limits.get(name) ?? {}, usage.get(name)),
  ]);
  const table = [['NAME', 'MAY', 'PREFIXES', 'LIMITS'], ...rows].map((row) =>
    limits.size > 0 ? row : row.slice(0, -1),
  );
  for (const line of columns(table)) await output.line(line);
  return EXIT.fine;
}

export async function revokeToken(context: Context): Promise<number> {
  const { settings, positionals, output } = context;
  const name = positionals[0] as string;
  await edit(context, name, (previous) => {
    if (previous !== undefined) return undefined;
    throw new CommandError(
      `Cannot revoke ${quoteExcerpt(name)}: ${pathOf(context)} has no such token`,
      EXIT.no,
    );
  });
  if (settings.switch('json')) await output.json({ name, revoked: true });
  else await output.line(`revoked ${escapeControls(name)}`);
  return EXIT.fine;
}

/**
 * Sets the token `name` to the result of `change`, where undefined revokes it, and resolves to its previous entry. All
 * other entries stay as they were written.
 */
async function edit(
  context: Context,
  name: string,
  change: (previous: TokenEntry | undefined) => TokenEntry | undefined,
): Promise<TokenEntry | undefined> {
  const path = pathOf(context);
  let previous: TokenEntry | undefined;
  await editFile(path, { subject: 'tokens', mode: 0o600 }, (oldBytes) => {
    previous = parseEntries(oldBytes, path, context.output.message).get(name);
    const bytes = withJsonField(oldBytes, name, change(previous));
    parseTokens(bytes, path);
    return bytes;
  });
  return previous;
}

/**
 * Replaces a JSON file atomically. The temporary file doubles as a lock between commands, so that a concurrent edit cannot
 * undo a revocation. It inherits the old file's owner and mode, so that a gateway running as another user can read it.
 * `mode` is that of a new file.
 */
async function editFile(
  configuredPath: string,
  { subject, mode }: { readonly subject: string; readonly mode: number },
  change: (oldBytes: Buffer) => Buffer,
): Promise<void> {
  const path = fs.existsSync(configuredPath) ? fs.realpathSync(configuredPath) : configuredPath;
  const temporaryPath = `${path}.new`;
  const file = await openExclusively(temporaryPath, subject);
  try {
    const oldStats = fs.statSync(path, { throwIfNoEntry: false });
    const bytes = change(oldStats === undefined ? Buffer.from('{}') : readTokensFile(path, subject));
    if (bytes.length > USER_FILE_BYTES_MAX) throw badConfiguration(`Cannot add a token: ${path} is full`);
    // biome-ignore lint/plugin: this fills the draft, which is synced and committed below.
    fs.writeFileSync(file, bytes);
    if (oldStats !== undefined) {
      if (process.getuid?.() === 0) fs.fchownSync(file, oldStats.uid, oldStats.gid);
      fs.fchmodSync(file, oldStats.mode & (0o660 | mode));
    } else if (mode !== 0o600) fs.fchmodSync(file, mode);
    fs.fsyncSync(file);
  } catch (error) {
    removeFile(temporaryPath);
    throw error;
  } finally {
    fs.closeSync(file);
  }
  commitDraft(temporaryPath, path);
}

async function openExclusively(path: string, subject: string): Promise<number> {
  for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
    try {
      return fs.openSync(path, 'wx', 0o600);
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code !== 'EEXIST') throw badConfiguration(`Cannot write the ${subject}: ${message}`);
    }
    await sleep(LOCK_RETRY_INTERVAL_MS);
  }
  throw badConfiguration(
    `Cannot write the ${subject}: ${path} exists. Delete it if no other command is editing them`,
  );
}
