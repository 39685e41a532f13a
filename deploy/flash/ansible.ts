// Reads a host's variables by running Ansible, so that they are the same as in the playbooks: with every inventory
// format, group_vars, templates and vaults. The `debug` module runs on the controller and contacts no host.

import { spawnSync } from 'node:child_process';
import { statSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { readText } from '../../host/installation/files.ts';
import { type Host, IDENTITY_VARIABLES, unknownHostError, VARIABLES, type Warn } from './variables.ts';

/** The playbooks also use the ansible.cfg, group_vars and host_vars of this folder. */
export const PLAYBOOKS = fileURLToPath(new URL('../../ansible', import.meta.url));

/** Overrides the settings in ansible.cfg that would change the output or prompt for a login password. */
const ENVIRONMENT = {
  ANSIBLE_NOCOLOR: '1',
  ANSIBLE_FORCE_COLOR: '0',
  ANSIBLE_VERBOSITY: '0',
  ANSIBLE_LOAD_CALLBACK_PLUGINS: '0',
  ANSIBLE_CALLBACK_RESULT_FORMAT: 'json',
  ANSIBLE_DEPRECATION_WARNINGS: '0',
  ANSIBLE_LOCALHOST_WARNING: '0',
  ANSIBLE_ASK_PASS: '0',
  ANSIBLE_BECOME_ASK_PASS: '0',
  ANSIBLE_HOST_PATTERN_MISMATCH: 'ignore',
  // By default, Ansible treats an inventory with a syntax error as empty.
  ANSIBLE_INVENTORY_ANY_UNPARSED_IS_FAILED: '1',
};

const PASSWORD = 'bramble_wifi_password';
const VAULT_REMEDY = '; set ANSIBLE_VAULT_PASSWORD_FILE to the password file';

/** Where Ansible's errors repeat a value that it took for a tag or a template. The value may be a password. */
const QUOTED_VALUES = /(?<=for the tag) \S+|^An unhandled exception .*original message: |\.? String: .*/g;

/** Returns null if Ansible is not installed. Throws if it cannot read the inventory or finds no such host. */
export function readHostWithAnsible(inventory: string, name: string, warn: Warn): Host | null {
  const output = queryHost(inventory, name);
  if (output === null) return null;
  const results = [...output.stdout.matchAll(/^(\S+) \| SUCCESS => \{[^}]*"msg": "([\w+/=]+)"/gm)];
  const encoded = results.find(([, host]) => host === name)?.[2];
  if (encoded === undefined) {
    const listing = runAnsible(inventory, ['--list-hosts', 'all'])?.stdout ?? '';
    throw unknownHostError(name, listing.match(/(?<=^ {4})\S+/gm) ?? []);
  }
  for (const warning of messages(output.stderr)) {
    if (/^Skipping|duplicate/.test(warning)) warn(`Ansible reports: ${warning}`);
  }
  return JSON.parse(Buffer.from(encoded, 'base64').toString()) as Host;
}

/**
 * Ansible evaluates a password with braces, and its error may repeat any part of that. So only the error of a query
 * without the password is shown.
 */
function queryHost(inventory: string, name: string): ReturnType<typeof runAnsible> {
  // Ansible takes the name as a pattern, so a group or a wildcard would match other hosts.
  const query = (variables: readonly string[]) =>
    runAnsible(inventory, ['-m', 'ansible.builtin.debug', '-a', `msg=${template(variables)}`, '--', name]);
  try {
    return query(VARIABLES);
  } catch (error) {
    query(VARIABLES.filter((variable) => variable !== PASSWORD));
    const remedy = /decrypt/i.test((error as Error).message)
      ? `it cannot be decrypted${VAULT_REMEDY}`
      : 'its template fails; if the braces belong to the password, write !unsafe before the quoted value';
    throw new Error(`Ansible cannot read ${PASSWORD} in ${inventory}: ${remedy}`);
  }
}

/** A Jinja template that yields a `Host`. Base64 keeps Ansible from converting or reformatting the values. */
function template(variables: readonly string[]): string {
  const own = variables.map((name) =>
    // bramble_address may refer to facts, which only a running node has. Any other undefined reference is an error.
    name === 'bramble_address'
      ? `"${name}": ${name} | default(none)`
      : `"${name}": ${name} if query("varnames", "^${name}$") else none`,
  );
  const peer = IDENTITY_VARIABLES.map((name) => `"${name}": hostvars[peer].${name} | default(none)`);
  return [
    '{% set peers = {} %}',
    '{% for peer in groups[bramble_group | default("bramble")] | default([]) if peer != inventory_hostname %}',
    `{% set _ = peers.update({peer: {${peer.join(', ')}} }) %}{% endfor %}`,
    `{{ {"variables": {${own.join(', ')}}, "names": query("varnames", "^bramble_"), "peers": peers} | to_json | b64encode }}`,
  ].join('');
}

function runAnsible(inventory: string, args: readonly string[]): { stdout: string; stderr: string } | null {
  const { error, status, stdout, stderr } = spawnSync(
    'ansible',
    ['-i', inventory, '--playbook-dir', PLAYBOOKS, ...args],
    { cwd: PLAYBOOKS, encoding: 'utf8', env: { ...process.env, ...ENVIRONMENT } },
  );
  if (error !== undefined) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw new Error(`Ansible does not start: ${error.message}`);
  }
  if (status === 0) return { stdout, stderr };
  // Ansible reports invalid UTF-8 in the terms of Python's codecs, and without a remedy.
  if (statSync(inventory, { throwIfNoEntry: false })?.isFile()) readText(inventory);
  const cause = failureCause(inventory, stdout, stderr).replace(QUOTED_VALUES, '');
  const remedy = /vault/i.test(cause) ? VAULT_REMEDY : '';
  throw new Error(`Ansible cannot read ${inventory}: ${cause}${remedy}`);
}

function failureCause(inventory: string, stdout: string, stderr: string): string {
  const taskError = /"msg": (".*")/.exec(stdout)?.[1];
  if (taskError !== undefined) return (JSON.parse(taskError) as string).split('\n')[0] as string;
  // Every inventory plugin reports its own failure. Only the one for the file's format is relevant.
  const plugin = /\.(ya?ml|json)$/.test(inventory) ? /with '?(yaml|auto)'? plugin/ : /with '?ini'? plugin/;
  const all = messages(stderr);
  return all.find((message) => plugin.test(message)) ?? all.join(' ');
}

/** Splits Ansible's stderr into one-line messages. Drops quoted source lines, which may contain a password. */
function messages(stderr: string): string[] {
  return stderr
    .split(/^(?:\[WARNING\]:|\[ERROR\]:|ERROR!)/m)
    .map((message) =>
      message
        .replace(/^ *\d+( .*)?$|^ *\^ column.*$/gm, (line) => (/^Origin: /m.test(message) ? '' : line))
        .replace(/\s+/g, ' ')
        .replace(/(, but may be elsewhere|The offending line).*/, '')
        .replace(/We were unable to read either as JSON nor YAML.*?(?=Syntax Error)/, '')
        .replace(/^[ *]+/, '')
        .trim(),
    )
    .filter((message) => message !== '');
}
