// Runs the playbooks on a node that has many settings of its own, a .local name, and sudo with a password.
// Compares its packages and all of /etc with the declared changes after site.yml and after reset.yml, and
// /etc/bramble with the commands' model of a node.

import test from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, problems } from '../support/nodes/deployment.ts';
import { compareWithModel } from '../support/nodes/node-model.ts';
import { AFTER_RESET, AFTER_SITE, recordState, unexpectedChanges } from '../support/nodes/node-state.ts';
import { AS_RASPBERRY_PI, OWNER_SETTINGS } from '../support/nodes/owner.ts';
import { startWebhook } from '../support/nodes/receivers.ts';
import { eventually } from '../support/processes.ts';

const PROMETHEUS_YML = `# Ours, since 2021
scrape_configs:
- job_name: weather-station
  static_configs: [{targets: ["localhost:9999"]}]
`;

/** Debian has no Grafana, so its files and a service of that name stand in for it. */
const OWNER = `${OWNER_SETTINGS}
apt-get install -y --no-install-recommends prometheus >/dev/null 2>&1
ufw allow 9090/tcp
useradd --create-home owner
echo owner:secret | chpasswd
cp -r ~pi/.ssh ~owner/ && chown -R owner ~owner
echo 'owner ALL=(ALL) ALL' >sudoers.d/owner
mkdir -p /var/lib/grafana grafana/provisioning
mkdir -m 0750 grafana/provisioning/datasources grafana/provisioning/dashboards
echo "my dashboards" >/var/lib/grafana/grafana.db
printf 'datasources:\\n  - name: Prometheus\\n' >grafana/provisioning/datasources/mine.yaml
install -m 0600 /dev/null default/grafana-server
printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >systemd/system/grafana-server.service
printf %s '${PROMETHEUS_YML}' >prometheus/prometheus.yml
echo 'ARGS="--storage.tsdb.retention.time=5y"' >default/prometheus
systemctl daemon-reload
systemctl restart prometheus grafana-server`;

/** The values of a query in the node's Prometheus, as `LABEL=VALUE`. */
async function query(address: string, expression: string, label: string): Promise<string> {
  const response = await fetch(`http://${address}:9090/api/v1/query?query=${encodeURIComponent(expression)}`);
  const { data } = (await response.json()) as {
    data: { result: { metric: Record<string, string>; value: [number, string] }[] };
  };
  return data.result
    .map(({ metric, value }) => `${metric[label]}=${value[1]}`)
    .sort()
    .join(' ');
}

test("site.yml and reset.yml make only the declared changes, and keep the owner's services working", async (t) => {
  t.timeout(15 * 60_000);
  const undos: (() => Promise<void> | void)[] = [];
  t.teardown(async () => {
    for (const undo of undos.reverse()) await undo();
  });
  const teardown = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };
  const bed = await Bed.open(teardown);
  const node = bed.node(1);
  const deployment = new Deployment(teardown, bed);
  await deployment.package(identityOfCheckout().version);
  await bed.start(node);
  await bed.on(node, OWNER);
  const before = await recordState(bed, node);
  const webhook = await startWebhook(teardown, bed.controller);
  const variables = {
    ...AS_RASPBERRY_PI,
    ansible_user: 'owner',
    ansible_become: true,
    ansible_ssh_extra_args: `-o HostName=${node.address}`,
    ansible_sftp_extra_args: `-o HostName=${node.address}`,
    bramble_open_firewall: 'yes',
    bramble_time_servers: '192.0.2.2, 192.0.2.3',
    monitoring_grafana: true,
    monitoring_alerts: { webhook: webhook.address },
  };
  deployment.describe([{ name: 'Pi1.local', address: 'pi1.local' }], { variables });
  const password = ['-e', 'ansible_become_password=secret'];

  t.regex((await deployment.play('site.yml')).output, /--ask-become-pass/);
  await deployment.succeed('site.yml', ...password);
  // Prometheus has no drop-in folder, so site.yml inserts marked lines.
  const allowed = [...AFTER_SITE, 'edited /etc/prometheus/prometheus.yml'];
  t.deepEqual(unexpectedChanges(before, await recordState(bed, node), allowed), []);
  t.is(
    await bed.on(node, "sed '/# bramble: site/,/# bramble: end/d' /etc/prometheus/prometheus.yml"),
    PROMETHEUS_YML,
  );
  await compareWithModel(t, bed, node);
  const effective = `systemd-analyze cat-config systemd/journald.conf systemd/timesyncd.conf systemd/system.conf \\
    | cat - /etc/rpi/swap.conf.d/* /boot/cmdline.txt | grep -E '^(SystemMaxUse|NTP|RuntimeWatchdogSec|Mechanism|console)='`;
  t.deepEqual((await bed.on(node, effective)).trim().split('\n'), [
    ...['SystemMaxUse=20M', 'NTP=192.0.2.1', 'NTP=192.0.2.2', 'NTP=192.0.2.3'],
    ...['RuntimeWatchdogSec=3min', 'Mechanism=none', 'console=tty1 rootwait psi=1'],
  ]);
  const datasource = await bed.on(node, 'cat /etc/grafana/provisioning/datasources/bramble.yaml');
  t.regex(datasource, /- name: bramble\n.*isDefault: false/s);
  t.notRegex(datasource, /deleteDatasources/);

  const shows = (expression: string, label: string, expected: string) =>
    eventually(
      async () => (await query(node.address, expression, label)) === expected,
      `${expression}: ${expected}`,
    );
  await shows('up', 'job', 'bramble-alertmanager=1 bramble-nodes=1 bramble=1 weather-station=0');
  await shows('time() - bramble_backup_last_success_timestamp_seconds < bool 900', 'node', 'pi1=1');
  await deployment.succeed('test-alert.yml', ...password);
  t.regex((await webhook.messages()).join(), /BrambleTestAlert/);
  const second = await deployment.succeed('site.yml', ...password);
  t.deepEqual(second.changed, { 'Pi1.local': 0 }, problems(second));

  await deployment.succeed('reset.yml', '-e', 'reset_confirmed=yes', ...password);
  t.deepEqual(unexpectedChanges(before, await recordState(bed, node), AFTER_RESET), []);
  t.is(await bed.on(node, 'cat /boot/cmdline.txt'), 'console=tty1 rootwait\n');
  t.is(await bed.on(node, 'systemctl is-active prometheus grafana-server'), 'active\nactive\n');
  t.is(
    await bed.on(node, 'find / -xdev -path /proc -prune -o -path /sys -prune -o -name "*bramble*" -print'),
    '',
  );
});
