// Which package the role chooses on the controller, and when it refuses one. Each host of the inventory is one case.

import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { stringify } from 'yaml';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { ANSIBLE_ENVIRONMENT, refuseDeprecations } from '../support/ansible.ts';
import { serveFiles } from '../support/file-server.ts';
import { PLAYBOOKS } from '../support/nodes/deployment.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const { version } = identityOfCheckout();
const deb = (release: string): string => `bramble_${release}_arm64.deb`;
const sum = (text: string): string => createHash('sha256').update(text).digest('hex');

const FILES: Readonly<Record<string, string>> = {
  [`good/${deb(version)}`]: 'new',
  'good/SHA256SUMS': `${sum('other')}  bramble-linux-x64\n${sum('new')}  ${deb(version)}\n`,
  [`bare/${deb('1.0.0')}`]: 'bare',
  [`used/${deb(version)}`]: 'new',
  'used/SHA256SUMS': `${sum('new')}  ${deb(version)}\n`,
  [`damaged/${deb('2.0.0')}`]: 'truncated',
  'damaged/SHA256SUMS': `${sum('whole')} *${deb('2.0.0')}\r\n`,
  [`rebuilt/${deb('3.0.0')}`]: 'rebuilt',
  'rebuilt/SHA256SUMS': `${sum('rebuilt')}  ${deb('3.0.0')}\n`,
  [`dist/downloads/${deb('3.0.0')}`]: 'an earlier download',
};

interface Case {
  readonly from: string;
  readonly version?: string;
  /** The version on the node; by default none. */
  readonly installed?: string;
  /** The content of the chosen package, or the refusal. */
  readonly expected: string | RegExp;
}

const CASES: Readonly<Record<string, Case>> = {
  folder: { from: 'good', expected: 'new' },
  tag: { from: 'good', version: `v${version}`, expected: 'new' },
  'folder-without-sums': { from: 'bare', version: '1.0.0', expected: 'bare' },
  'folder-damaged': { from: 'damaged', version: '2.0.0', expected: /does not have the checksum/ },
  'folder-empty': { from: 'none', expected: /does not exist.*npm run build/ },
  'other-version': { from: 'good', version: '0.8.0', expected: /does not exist.*remove bramble_version/ },
  url: { from: 'URL/good/ ', expected: 'new' },
  'url-again': { from: 'URL/good', expected: 'new' },
  'url-rebuilt': { from: 'URL/rebuilt', version: '3.0.0', expected: 'rebuilt' },
  'url-without-sums': { from: 'URL/bare', version: '1.0.0', expected: /Cannot download.*404.*SHA256SUMS/ },
  'url-damaged': { from: 'URL/damaged', version: '2.0.0', expected: /Cannot download.*did not match/ },
  'url-other-version': { from: 'URL/good', version: '4.0.0', expected: /Cannot download.*find a checksum/ },
  'url-not-needed': { from: 'URL/offline', version: '5.0.0', installed: version, expected: '' },
};

test('package.yml: takes a verified package from a folder or URL, also in check mode', async (t) => {
  const folder = temporaryFolder(t);
  const put = (path: string, text: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  };
  for (const [path, text] of Object.entries(FILES)) put(path, text);
  const { url, requested } = await serveFiles(t, folder);
  const hosts = Object.entries(CASES).map(([name, each]) => [
    name,
    {
      bramble_packages: each.from.replace('URL', url),
      bramble_version: each.version,
      bramble_found: { architecture: 'arm64', version: each.installed ?? '' },
    },
  ]);
  put('inventory.yml', stringify({ all: { hosts: Object.fromEntries(hosts) } }));
  const content = `{% for host in ansible_play_hosts %}{{ host }}|{{ hostvars[host].bramble_build }}|{{
    hostvars[host].bramble_package_problem | replace('\n', ' ') }}\n{% endfor %}`;
  const tasks = [
    { include_role: { name: 'bramble', tasks_from: 'package' } },
    { copy: { content, dest: join(folder, 'results') }, run_once: true, check_mode: false },
  ];
  put('play.yml', stringify([{ hosts: 'all', connection: 'local', gather_facts: false, tasks }]));
  // With an empty bramble_checkout, the role behaves as in an installed collection.
  const args = ['-i', 'inventory.yml', '--check', '-e', 'bramble_checkout=', 'play.yml'];
  const environment = { ...ANSIBLE_ENVIRONMENT, ANSIBLE_ROLES_PATH: join(PLAYBOOKS, 'roles') };
  const played = await startProgram(t, 'ansible-playbook', args, { folder, environment }).ended;
  refuseDeprecations(played.stderr);
  t.is(played.code, 0, `${played.stdout}${played.stderr}`);

  const results = readFileSync(join(folder, 'results'), 'utf8');
  for (const [name, { expected }] of Object.entries(CASES)) {
    const [, build, problem = ''] = new RegExp(`^${name}\\|(.*)\\|(.*)$`, 'm').exec(results) ?? [];
    if (expected instanceof RegExp) t.regex(problem, expected, name);
    else t.deepEqual([build, problem], [expected && sum(expected), ''], name);
  }
  t.is(requested.filter((path) => path === `/good/${deb(version)}`).length, 1);
  t.false(requested.some((path) => path.includes('offline')));
});
