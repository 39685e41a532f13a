// The playbooks on a node that its owner has used before: a Prometheus, a Grafana, a time server and a limit for the journal of
// their own. All of it works on beside bramble, and is as it was when bramble has gone.

import test from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, type Played } from '../support/nodes/deployment.ts';
import { eventually } from '../support/processes.ts';

/** What the owner has set up. Grafana itself cannot be installed here: its files and a service of that name stand for it. */
const OWNER = `set -e
apt-get install -y --no-install-recommends prometheus chrony >/dev/null 2>&1
mkdir -p /var/lib/grafana /etc/grafana/provisioning/datasources
echo "my dashboards" >/var/lib/grafana/grafana.db
echo "apiVersion: 1" >/etc/grafana/provisioning/datasources/mine.yaml
printf 'GRAFANA_USER=grafana\\n' >/etc/default/grafana-server
printf '[Service]\\nExecStart=/bin/sleep infinity\\n' >/etc/systemd/system/grafana-server.service
cat >/etc/prometheus/prometheus.yml <<END
# Ours, since 2021
scrape_configs:
- job_name: weather-station
  static_configs: [{targets: ["localhost:9999"]}]
END
echo 'ARGS="--storage.tsdb.retention.time=5y"' >/etc/default/prometheus
printf 'refclock SHM 0 refid GPS\\nallow 192.168.1.0/24\\n' >/etc/chrony/chrony.conf
sed -i 's/^#*SystemMaxUse=.*/SystemMaxUse=20M/' /etc/systemd/journald.conf
systemctl daemon-reload
systemctl restart prometheus systemd-journald
systemctl start grafana-server`;

/** Every file that the owner could miss, with its sum. */
const FILES = `find /etc/prometheus /etc/grafana /var/lib/grafana /etc/default/prometheus /etc/default/grafana-server \\
  /etc/chrony /etc/systemd/journald.conf /etc/systemd/journald.conf.d -type f | sort | xargs sha256sum`;

test('site.yml, reset.yml: what a node had before bramble works on, and stays', async (t) => {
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
  const before = await bed.on(node, FILES);
  deployment.describe([node]);

  const play = async (playbook: string, ...args: string[]): Promise<Played> => {
    const played = await deployment.play(playbook, ...args);
    t.is(played.code, 0, played.output.slice(-6_000));
    return played;
  };
  const withGrafana = ['-e', '{"monitoring_grafana": true}'];
  await play('site.yml', ...withGrafana);
  const jobs = async (): Promise<string> => {
    const answer = await fetch(`http://${node.address}:9090/api/v1/query?query=up`);
    const { data } = (await answer.json()) as {
      data: { result: { metric: { job: string }; value: [0, string] }[] };
    };
    return data.result
      .map(({ metric, value }) => `${metric.job}=${value[1]}`)
      .sort()
      .join(' ');
  };
  let seen = '';
  const seesBramble = async (): Promise<boolean> =>
    (seen = await jobs()) === 'bramble-nodes=1 bramble=1 weather-station=0';
  await eventually(seesBramble, "the owner's Prometheus sees bramble beside its own targets").catch(
    async (error: Error) => {
      t.log(await bed.on(node, 'cat /etc/prometheus/prometheus.yml; journalctl -u prometheus -n 20 -o cat'));
      throw new Error(`${error.message}; last seen: ${seen}`);
    },
  );
  t.regex(await bed.on(node, 'cat /etc/default/prometheus'), /retention\.time=5y/);
  t.regex(await bed.on(node, 'cat /etc/grafana/provisioning/datasources/bramble.yaml'), /isDefault: false/);
  t.is(
    await bed.on(node, 'systemd-analyze cat-config systemd/journald.conf | grep ^SystemMaxUse'),
    'SystemMaxUse=20M\n',
  );
  const second = await play('site.yml', ...withGrafana);
  t.deepEqual(second.changed, { pi1: 0 }, second.output.replace(/^(?:ok|skipping|included): .*\n/gm, ''));

  await play('reset.yml', '-e', 'reset_confirmed=yes');
  t.is(await bed.on(node, FILES), before);
  t.is(await bed.on(node, 'systemctl is-active prometheus grafana-server'), 'active\nactive\n');
  t.is(
    await bed.on(node, 'find / -xdev -path /proc -prune -o -path /sys -prune -o -name "*bramble*" -print'),
    '',
  );
});
