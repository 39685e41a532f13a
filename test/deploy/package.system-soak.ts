// The package on a machine with systemd: what its units do when things go wrong, and what is left when it is removed.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { eventually, temporaryFolder } from '../support/processes.ts';

const SERVER = { node: 'pi1', listen: '0.0.0.0:7700', keyFile: '/etc/bramble/cluster.key' };
const AGENT = { node: 'pi1', keyFile: '/etc/bramble/observer.key', tokenFile: '/etc/bramble/agent.token' };

test('package: the units behave when installed, configured, killed, frozen, misconfigured and removed', async (t) => {
  t.timeout(20 * 60_000, 'the image is made first, where there is none');
  const bed = await Bed.open(t);
  const node = bed.node(1);
  await bed.start(node);
  const run = (line: string): Promise<string> => bed.on(node, line);
  const show = async (unit: string, property: string): Promise<string> =>
    (await run(`systemctl show --property=${property} --value ${unit}`)).trim();

  const packaged = await packageFor(temporaryFolder(t));
  execFileSync('scp', ['-q', ...bed.sshOptions, packaged, `pi@${node.address}:bramble.deb`]);
  // A container shares the kernel's buffer limits with its host, so files stand in for them.
  const limitsAfter = (line: string, limit: number): Promise<string> =>
    run(`mkdir -p /run/net/core; echo ${limit} | tee /run/net/core/rmem_max >/run/net/core/wmem_max
      unshare --mount sh -ec 'mount --bind /run/net /proc/sys/net; ${line}' >/dev/null; cat /run/net/core/?mem_max`);
  // The owner's file sorts before ours, and still takes precedence.
  await run(
    `echo 'net.core.wmem_max = 3000000' >/etc/sysctl.d/10-owner.conf; install -d -m 0751 /etc/bramble`,
  );
  t.is(await limitsAfter('dpkg --install ~pi/bramble.deb', 212_992), '4194304\n3000000\n');
  t.is(await limitsAfter('/lib/systemd/systemd-sysctl --prefix=/net/core', 212_992), '4194304\n3000000\n');
  t.is(await limitsAfter('/var/lib/dpkg/info/bramble.postinst configure', 8_000_000), '8000000\n8000000\n');
  t.is(await run('stat --format %a /etc/bramble'), '751\n');
  const installedKiB = await run(`dpkg-query --show --showformat='\${Installed-Size}' bramble`);
  t.true(Number(installedKiB) > 50_000, 'apt tells what it needs');
  // Without a configuration there is nothing to run, and nothing has failed.
  await run('systemctl enable --now bramble bramble-agent');
  t.is(await show('bramble', 'ActiveState'), 'inactive');

  await run(`cd /etc/bramble
    bramble key new cluster.key && bramble key derive cluster.key observer.key --role observer
    head -c 24 /dev/urandom | base64 >agent.token
    chown bramble: cluster.key; chown bramble-agent: observer.key agent.token; chmod 600 agent.token
    echo '${JSON.stringify(SERVER)}' >server.json; echo '${JSON.stringify(AGENT)}' >agent.json
    systemctl start bramble bramble-agent`);
  t.is(await show('bramble', 'StatusErrno'), '0');
  t.is(await show('bramble-agent', 'ActiveState'), 'active');
  const findings = await run('bramble doctor');
  t.notRegex(findings, /^wrong/m);

  // The kernel locks the directory for the unit's server, so a second server that root starts by hand is refused.
  t.notRegex(await run('journalctl -u bramble --output=cat'), /the kernel cannot lock/);
  const byHand = 'bramble server --insecure --listen 127.0.0.1:7799 --data /var/lib/bramble';
  t.regex(await run(`${byHand} 2>&1 || true`), /Cannot open .*process .*has it open/);

  // A server that is killed comes back by itself, with its data.
  const client = 'BRAMBLE_KEY_FILE=/etc/bramble/cluster.key bramble';
  await run(`${client} kv put greeting hello`);
  await run('systemctl kill --signal=KILL bramble');
  await eventually(async () => (await show('bramble', 'NRestarts')) === '1', 'systemd starts it again');
  t.is(await run(`${client} kv get greeting`), 'hello\n');

  // The unit's sandbox lets a busy server run WebAssembly.
  await run(`until journalctl -u bramble --output=cat | grep -q libsodium; do
    ${client} bench --workloads get --clients 16 --duration 2s || exit; done`);
  t.regex(await run('journalctl -u bramble --output=cat'), /encrypting small datagrams with libsodium/);

  // A server that is killed as an experiment stays down until the experiment is over.
  // The agent looks at its server once a second, and must have seen it.
  const inject = (kind: string, ttl: string): string =>
    `until bramble fault add --token-file /etc/bramble/agent.token ${kind} --ttl ${ttl}; do sleep 1; done`;
  await run(inject('kill', '10s'));
  await eventually(async () => (await show('bramble', 'SubState')) === 'start-pre', 'systemd holds it down');
  await eventually(async () => (await show('bramble', 'SubState')) === 'running', 'the fault is over');
  // If the agent dies while it has paused the server, its faults end with it.
  await run(`${inject('pause', '50s')}; systemctl kill --signal=KILL bramble-agent`);
  t.is(await run(`${client} kv get greeting`), 'hello\n');

  // The server freezes for longer than the watchdog waits.
  await run(`mkdir -p /run/systemd/system/bramble.service.d
    printf '[Service]\\nWatchdogSec=15s\\n' >/run/systemd/system/bramble.service.d/soon.conf
    systemctl daemon-reload; systemctl restart bramble`);
  const fedAt = await show('bramble', 'WatchdogTimestampMonotonic');
  await eventually(
    async () => (await show('bramble', 'WatchdogTimestampMonotonic')) !== fedAt,
    'the server feeds the watchdog',
  );
  const first = await show('bramble', 'MainPID');
  await run(`kill -STOP ${first}`);
  await eventually(async () => {
    const now = await show('bramble', 'MainPID');
    return now !== first && now !== '0';
  }, 'the watchdog replaces it');
  await run('rm -r /run/systemd/system/bramble.service.d; systemctl daemon-reload');

  // A person must mend a bad configuration, so systemd does not try again.
  await run(`cd /etc/bramble; cp --preserve server.json right; echo '{"lissten":"x"}' >server.json
    systemctl restart bramble || true`);
  t.is(await show('bramble', 'ExecMainStatus'), '78');
  t.is(await show('bramble', 'ActiveState'), 'failed');
  t.regex(await run('journalctl -u bramble --output=cat'), /unknown key "lissten"; did you mean "listen"/);

  await run(`mkdir /etc/bramble/failover; echo FAILOVER_COMMAND=true >/etc/bramble/failover/my-job.env
    systemctl enable bramble-failover@my-job bramble-backup.timer`);
  const enabled = 'find /etc/systemd/system -name "bramble*" -printf "%P %l\\n" | sort';
  const wasEnabled = await run(enabled);

  // The package is removed in the middle of an experiment.
  await run('cd /etc/bramble; mv right server.json; systemctl restart bramble bramble-agent');
  await run(`${inject('pause', '50s')}; dpkg --remove bramble`);
  const last = await run('journalctl -u bramble --output=cat | grep "^{" | tail -n 1');
  t.like(JSON.parse(last), { message: 'stopping', because: 'SIGTERM' }, 'it was woken, and ended by itself');
  t.not((await bed.ssh(node, 'command -v bramble || command -v bramble-agent')).code, 0);
  t.is(await run('systemctl list-units --all --plain --no-legend "bramble*"; pgrep -l bramble; true'), '');
  t.is(
    await run('ls /var/lib/bramble/bramble.pid /var/lib/bramble/files/file_0 2>/dev/null; true'),
    '/var/lib/bramble/files/file_0\n',
  );

  // A new installation enables and starts what was enabled, and an upgrade touches no process.
  t.regex(await run('dpkg --install ~pi/bramble.deb'), /bramble\.service is enabled and started again/);
  t.is(await run(enabled), wasEnabled);
  t.is(await run(`${client} kv get greeting`), 'hello\n');
  const pid = await show('bramble', 'MainPID');
  await run('systemctl stop bramble-agent; dpkg --install ~pi/bramble.deb');
  t.deepEqual([await show('bramble', 'MainPID'), await show('bramble-agent', 'MainPID')], [pid, '0']);
  t.is(await run(enabled), wasEnabled);

  // An upgrade converts the files that only 0.15.0 opened, and the units can still read them.
  await run(`cd /etc/bramble; printf '# K\\374che\\n' >>cluster.key
    for file in server.json agent.token; do iconv -t UTF-16 $file >~/draft; cat ~/draft >$file; done`);
  const migrated = await run('/var/lib/dpkg/info/bramble.postinst configure 0.15.0 2>&1');
  t.is(migrated.match(/kept the original/g)?.length, 3);
  t.is(
    await run('stat --format "%U %a" /etc/bramble/cluster.key /etc/bramble/*-originals/cluster.key'),
    'bramble 600\n'.repeat(2),
  );
  await run('systemctl restart bramble bramble-agent');
  t.is(await run(`${client} kv get greeting`), 'hello\n');

  await run('touch /var/backups/bramble/a.backup');
  const purged = await run('dpkg --purge bramble');
  t.regex(
    purged,
    /kept the backups in \/var\/backups\/bramble\n.*kept your files in \/etc\/bramble\/failover/,
  );
  t.is(
    await run(
      'find /etc/bramble /var/backups/bramble -type f; ls -d /var/lib/bramble* | grep -v failover; true',
    ),
    '/etc/bramble/failover/my-job.env\n/var/backups/bramble/a.backup\n',
  );
  t.is(await run(`dpkg --install ~pi/bramble.deb >/dev/null; ${enabled}`), '');
});
