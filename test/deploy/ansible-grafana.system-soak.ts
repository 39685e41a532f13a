// Installs Grafana on a node from a signed apt repository. Debian has no Grafana, so the packages contain only a unit.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { recordState, unexpectedChanges } from '../support/nodes/node-state.ts';
import { startProgram, type Teardown, temporaryFolder } from '../support/processes.ts';

const BUILD_REPOSITORY = `set -e
mkdir -p root/DEBIAN root/usr/lib/systemd/system site/dists/stable/main/binary-all
printf '[Service]\\nExecStart=/bin/sleep infinity\\n[Install]\\nWantedBy=multi-user.target\\n' \\
  >root/usr/lib/systemd/system/grafana-server.service
index=main/binary-all/Packages
for version in 1.0.0 2.0.0 2.0.9 2.0.10 2.1.0 3.0.0; do
  printf 'Package: grafana\\nVersion: %s\\nArchitecture: all\\nMaintainer: none\\nDescription: stand-in\\n' $version >root/DEBIAN/control
  file=site/$version.deb
  dpkg-deb --build root $file
  { cat root/DEBIAN/control; printf 'Filename: %s.deb\\nSize: %s\\nSHA256: %.64s\\n\\n' $version $(wc -c <$file) "$(sha256sum $file)"
  } >>site/dists/stable/$index
done
mkdir -m 0700 gnupg
export GNUPGHOME=$PWD/gnupg
trap 'gpgconf --kill all' EXIT
gpg --batch --passphrase '' --quick-generate-key test ed25519
gpg --armor --export >site/gpg-full.key
cd site/dists/stable
printf 'Suite: stable\\nDate: %s\\nComponents: main\\nArchitectures: all\\nSHA256:\\n %.64s %s %s\\n' \\
  "$(date -Ru)" "$(sha256sum $index)" $(wc -c <$index) $index | gpg --clearsign >InRelease`;

async function serveRepository(t: Teardown, host: string) {
  const folder = temporaryFolder(t);
  execFileSync('sh', ['-c', BUILD_REPOSITORY], { cwd: folder, stdio: 'pipe' });
  const args = ['-u', '-m', 'http.server', '--bind', host, '--directory', join(folder, 'site'), '0'];
  const server = startProgram(t, 'python3', args);
  const line = await server.line(/port \d+/);
  return { server, url: `http://${host}:${/port (\d+)/.exec(line)?.[1]}` };
}

function playbookOf(folder: string, tasks: string): string {
  const include = (name: string) =>
    `{ include_role: { name: ${PLAYBOOKS}/roles/monitoring, tasks_from: ${name} } }`;
  const path = join(folder, 'playbooks', `${tasks}.yml`);
  mkdirSync(join(folder, 'playbooks'), { recursive: true });
  writeFileSync(
    path,
    `[{ hosts: all, become: true, gather_facts: false, tasks: [${include('look')}, ${include(tasks)}] }]`,
  );
  return path;
}

test("Grafana gets the newest version of its pin and a generated password, and apt's sources stay as they were", async (t) => {
  t.timeout(15 * 60_000);
  const undos: (() => Promise<void> | void)[] = [];
  t.teardown(async () => {
    for (const undo of undos.reverse()) await undo();
  });
  const teardown = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
  const bed = await Bed.open(teardown);
  const node = bed.node(1);
  await bed.start(node);
  await bed.on(node, 'rm -f /etc/apt/sources.list /etc/apt/sources.list.d/*');
  const before = await recordState(bed, node);
  const { server, url } = await serveRepository(teardown, bed.controller);
  const deployment = new Deployment(teardown, bed);
  deployment.describe([node], {
    variables: { monitoring_grafana_packages: url, monitoring_grafana_port: 3001 },
  });
  const playbook = playbookOf(deployment.folder, 'grafana');
  const install = (version: string) =>
    deployment.succeed(playbook, '-e', `monitoring_grafana_version=${version}`);
  const installed = () => bed.on(node, 'dpkg-query --show grafana | cut -f 2 | xargs printf');

  const missing = await deployment.play(playbook, '-e', 'monitoring_grafana_version=0.5.0');
  t.regex(missing.output.replace(/\s+/g, ' '), /must have monitoring_grafana_version \(0\.5\.0\)/);
  await install('1.0.0');
  t.is(await installed(), '1.0.0');
  t.is(await bed.on(node, 'ls /etc/apt/sources.list.d'), '');
  const file = join(deployment.folder, 'keys', 'grafana.password');
  t.is(statSync(file).mode & 0o777, 0o600);
  const password = readFileSync(file, 'utf8').trim();
  t.regex(password, /^\w{24}$/);
  const settings =
    'tr "\\0" "\\n" </proc/$(systemctl show -p MainPID --value grafana-server)/environ | grep ^GF_ | sort';
  t.deepEqual((await bed.on(node, settings)).trim().split('\n'), [
    'GF_ANALYTICS_CHECK_FOR_PLUGIN_UPDATES=false',
    'GF_ANALYTICS_CHECK_FOR_UPDATES=false',
    'GF_ANALYTICS_REPORTING_ENABLED=false',
    'GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH=/var/lib/grafana/dashboards/bramble/cluster.json',
    'GF_PLUGINS_PREINSTALL_AUTO_UPDATE=false',
    'GF_PLUGINS_PREINSTALL_DISABLED=true',
    `GF_SECURITY_ADMIN_PASSWORD=${password}`,
    'GF_SERVER_HTTP_PORT=3001',
  ]);
  await bed.on(node, 'test -s /var/lib/grafana/dashboards/bramble/cluster.json');
  t.deepEqual((await install('1.0.0')).changed, { pi1: 0 });
  t.deepEqual((await install('1.0.*')).changed, { pi1: 1 }, 'only the pin changes');
  t.is(await bed.on(node, 'ls /etc/apt/sources.list.d'), '');

  // From here on, the owner uses the same repository with another key file, and Grafana has a database and a home
  // dashboard.
  await bed.on(
    node,
    `set -e; /usr/lib/apt/apt-helper download-file ${url}/gpg-full.key /usr/share/keyrings/mine.asc
    echo 'deb [signed-by=/usr/share/keyrings/mine.asc] ${url} stable main' >/etc/apt/sources.list.d/grafana.list
    printf '[dashboards]\\ndefault_home_dashboard_path = /srv/mine.json\\n' >/etc/grafana/grafana.ini
    echo data >/var/lib/grafana/grafana.db; rm /etc/default/bramble-grafana`,
  );
  await install('2.0.0');
  t.is(await installed(), '2.0.0');
  t.notRegex(await bed.on(node, settings), /HOME_DASHBOARD/);
  t.regex(await bed.on(node, 'apt-cache policy grafana'), /Candidate: 2\.0\.0/);
  t.not((await bed.ssh(node, 'test -e /etc/default/bramble-grafana')).code, 0, 'the password is left alone');

  const processId = () => bed.on(node, 'systemctl show -p MainPID --value grafana-server');
  const unpatched = await processId();
  await install('2.0.*');
  t.is(await installed(), '2.0.10');
  t.not(await processId(), unpatched, 'the patched version runs');

  server.kill('SIGKILL');
  await server.ended;
  const warning = /WARNING: Grafana on pi1 is not updated/;
  t.regex((await install('2.*')).output, warning, 'the node cannot reach the repository');
  await bed.on(node, 'mv /etc/apt/sources.list.d/grafana.list /run');
  t.regex((await install('2.*')).output, warning, 'the controller cannot reach it');
  await bed.on(node, 'mv /run/grafana.list /etc/apt/sources.list.d');
  t.is(await installed(), '2.0.10');

  await deployment.succeed(playbookOf(deployment.folder, 'remove'));
  t.deepEqual(unexpectedChanges(before, await recordState(bed, node), []), [
    'added /etc/apt/sources.list.d/grafana.list',
  ]);
});
