/**
 * Finds the lines in the units' environment files that have no effect. systemd drops some silently, and bramble cannot
 * tell a misspelt variable from one that is meant for CMD.
 *
 * Invariant: no finding quotes a value, since a check may contain a password.
 */

import { isIPv4 } from 'node:net';
import { basename } from 'node:path';
import { type Entry, parseEnvironmentFile } from '../../host/installation/environment-file.ts';
import type { NodeConfig } from '../../host/installation/node-config.ts';
import { closestMatch } from '../../host/parsing/arguments.ts';
import type { Command } from '../../host/parsing/command.ts';
import { variableName } from '../../host/parsing/read-settings.ts';
import { readDescription } from '../../service-manager/units/installed.ts';
import { type Finding, ok, warning } from './finding.ts';

const ABOUT = 'unit settings';

interface Template {
  /** The template's name without `bramble-`, and the folder of its files. */
  readonly name: string;
  /** The command that it runs. */
  readonly command: string;
  readonly commandVariable: string;
  /** The further variables in the unit's command line. */
  readonly variables?: readonly string[];
  /** The variables without which the unit cannot start. */
  readonly required?: readonly string[];
  /** The variables that the unit's command line overrides, each with the one that it reads instead. */
  readonly replacements: Readonly<Record<string, string>>;
}

const TEMPLATES: readonly Template[] = [
  { name: 'vip', command: 'vip', commandVariable: 'VIP_COMMAND', replacements: {} },
  {
    name: 'failover',
    command: 'elect',
    commandVariable: 'FAILOVER_COMMAND',
    replacements: { BRAMBLE_TTL: 'FAILOVER_TTL', BRAMBLE_GRACE: 'FAILOVER_GRACE' },
  },
  {
    name: 'work',
    command: 'work',
    commandVariable: 'WORK_COMMAND',
    variables: ['WORK_LOG', 'WORK_FLAGS'],
    required: ['WORK_LOG', 'WORK_COMMAND'],
    replacements: { BRAMBLE_TTL: 'WORK_TTL', BRAMBLE_GRACE: 'WORK_GRACE' },
  },
];

type Problem = readonly [text: string, remedy: string];

/** Files that this user cannot read are skipped. */
export function checkUnitSettings(config: NodeConfig, commands: readonly Command[]): Finding[] {
  return [
    ...config.unitFiles().flatMap((file) => checkFile(file, null, commands)),
    ...TEMPLATES.flatMap((template) =>
      config.unitFiles(template.name).flatMap((file) => {
        const { name, path } = file;
        if (name.endsWith('.env') && (template.name !== 'vip' || isIPv4(name.slice(0, -4))))
          return checkFile(file, template, commands);
        if (/^\.|~$|\.env\.(bak|old|orig|save)$/.test(name)) return [];
        const form = template.name === 'vip' ? 'ADDRESS.env' : 'NAME.env';
        return [warning(ABOUT, `no unit reads ${path}`, `rename it to ${form}, or delete it`)];
      }),
    ),
  ];
}

function checkFile(
  { path, text }: { readonly path: string; readonly text: string | null },
  template: Template | null,
  commands: readonly Command[],
): Finding[] {
  if (text === null) return [];
  if (/[\0\uFFFD]/.test(text)) return [warning(ABOUT, `${path} is not UTF-8 text`, 'save it as UTF-8')];
  const entries = parseEnvironmentFile(text);
  const values = new Map(entries.map(({ name, value }) => [name, value]));
  if (template?.name === 'vip') {
    const { unit, container } = readDescription({ template: 'vip', name: basename(path, '.env') });
    // Either takes the place of the command, so a grace period has an effect.
    if ((unit ?? container) !== null) values.set(template.commandVariable, 'service');
  }
  const findings = entries.flatMap((entry) => {
    const problem =
      syntaxProblem(entry, entries) ??
      commentProblem(entry) ??
      nameProblem(entry, values, template, commands);
    if (problem === null) return [];
    return [
      warning(ABOUT, `line ${entry.line} of ${path} ${problem[0]}`, `${problem[1]}, and restart the unit`),
    ];
  });
  for (const name of template?.required ?? [])
    if (!values.has(name))
      findings.push(
        warning(
          ABOUT,
          `${path} does not set ${name}, so its unit cannot start`,
          `add a line ${name}=…, and restart the unit`,
        ),
      );
  if (findings.length > 0 || template === null) return findings;
  if (template.name === 'work') return [ok(ABOUT, `each line of ${path} has an effect`)];
  return [ok(ABOUT, `${path} sets ${values.get('BRAMBLE_CHECK') ? 'a' : 'no'} health check`)];
}

const noEffect = (cause: string, remedy: string): Problem => [`has no effect: ${cause}`, remedy];

function syntaxProblem(
  { line, name, value, hasOpenQuote }: Entry,
  entries: readonly Entry[],
): Problem | null {
  if (/^\uFEFF\s*([#;]|$)/.test(name) || name === '') return null;
  if (name.startsWith('\uFEFF'))
    return noEffect('it begins with a byte order mark', 'save the file as UTF-8 without that mark');
  if (/^export\s/.test(name))
    return noEffect('systemd drops a line that begins with export', 'delete that word');
  if (value === null || !/^[A-Za-z_]\w*$/.test(name))
    return noEffect('it does not have the form NAME=VALUE', 'correct or delete it');
  if (hasOpenQuote)
    return ['has an unclosed quote, so its value includes the rest of the file', 'close the quote'];
  const later = entries.find((other) => other.line > line && other.name === name && other.value !== null);
  return later === undefined ? null : noEffect(`line ${later.line} sets ${name} again`, 'delete one of them');
}

/** systemd knows comments only at the start of a line. A health check runs in a shell, which drops the comment itself. */
function commentProblem({ name, text }: Entry): Problem | null {
  const unquoted = text.replace(/\\.|"(?:\\.|[^"\\])*"|'[^']*'/gs, '_');
  if (!/^(BRAMBLE|VIP|FAILOVER|WORK)_/.test(name) || name === 'BRAMBLE_CHECK' || !/[ \t]#/.test(unquoted))
    return null;
  return [`ends with a comment, which becomes part of ${name}`, 'move the comment to a line of its own'];
}

function nameProblem(
  { name, value }: Entry,
  values: ReadonlyMap<string, string | null>,
  template: Template | null,
  commands: readonly Command[],
): Problem | null {
  if (value === null || name.startsWith('\uFEFF')) return null;
  const variablesOf = (some: readonly Command[]): string[] =>
    some.flatMap(({ flags }) => flags.filter((flag) => flag.isFlagOnly !== true).map(variableName));
  const own =
    template === null
      ? variablesOf(commands)
      : [
          ...variablesOf(commands.filter(({ words }) => words.join(' ') === template.command)),
          ...Object.values(template.replacements),
          template.commandVariable,
          ...(template.variables ?? []),
        ];
  const replacement = template?.replacements[name];
  if (replacement !== undefined) return noEffect(`the unit overrides ${name}`, `set ${replacement} instead`);
  if (own.includes(name)) return template === null ? null : dependencyProblem(name, value, values, template);
  // Any other variable may be meant for the command or the check.
  const hasCommand = template !== null && Boolean(values.get(template.commandVariable));
  const isUsed = [...values.values()].some((other) => new RegExp(`\\$\\{?${name}\\b`).test(other ?? ''));
  const nested = variablesOf(commands.filter(({ words }) => words[0] !== 'vip'));
  if (isUsed || (hasCommand && nested.includes(name))) return null;
  const upper = name.toUpperCase();
  const bare = upper.replace(
    template?.name === 'work' ? /^(BRAMBLE|VIP|FAILOVER|WORK)_/ : /^(BRAMBLE|VIP|FAILOVER)_/,
    '',
  );
  const isMeantForBramble = bare !== upper;
  const sameSuffix = own.find((known) => known.replace(/^[A-Z]+_/, '') === bare);
  const nearest = closestMatch(upper, own);
  if (!isMeantForBramble && nearest === null && (sameSuffix === undefined || hasCommand)) return null;
  const suggestion = sameSuffix ?? nearest;
  const remedy = suggestion === null ? 'correct or delete it' : `write ${suggestion} if you meant that`;
  return noEffect(`the unit does not read ${name}`, remedy);
}

function dependencyProblem(
  name: string,
  value: string,
  values: ReadonlyMap<string, string | null>,
  { commandVariable }: Template,
): Problem | null {
  if (value === '') return noEffect(`${name} is empty`, 'give it a value or delete the line');
  const needed =
    (/^BRAMBLE_(CHECK_|LAST_RESORT)/.test(name) && 'BRAMBLE_CHECK') ||
    (name === 'BRAMBLE_PREFER_AFTER' && 'BRAMBLE_PREFER') ||
    (name === 'BRAMBLE_GRACE' && commandVariable);
  return needed && !values.get(needed) ? noEffect(`${name} needs ${needed}`, `set ${needed}`) : null;
}
