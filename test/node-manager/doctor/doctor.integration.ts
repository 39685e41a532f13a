// What `bramble doctor` reports about a running server and a stopped one, and how it rates its findings.

import { chmodSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { DOCTOR, runDoctor } from '#cli/commands/doctor.ts';
import { COMMANDS } from '#cli/table.ts';
import type { Context } from '#host/parsing/command.ts';
import { assessMedium, assessSpace, assessSyncLatency, checkDisk } from '#node-manager/doctor/disk.ts';
import type { Finding } from '#node-manager/doctor/finding.ts';
import { assessBuffers, assessClock, assessPower } from '#node-manager/doctor/machine.ts';
import manifest from '../../../agent/package.json' with { type: 'json' };
import { type CliResult, runCli } from '../../cli/support.ts';
import { bramble, startServer, temporaryFolder } from '../../support/processes.ts';

/** Runs as on a machine without an installed server, even if this machine has one. */
function doctor({
  environment,
}: {
  readonly environment: Readonly<Record<string, string>>;
}): Promise<CliResult> {
  const { version } = manifest;
  const nowhere = { config: '/nowhere/server.json', data: '/nowhere' };
  const commands = COMMANDS.map((command) =>
    command === DOCTOR
      ? { ...DOCTOR, run: (context: Context) => runDoctor({ ...context, version }, nowhere) }
      : command,
  );
  return runCli(['doctor', '--json'], { commands, environment });
}

/** The findings, keyed by subject. */
function read(stdout: string): Map<string, Finding> {
  const lines = stdout.trim().split('\n');
  return new Map(lines.map((line) => JSON.parse(line) as Finding).map((finding) => [finding.about, finding]));
}

test('doctor: reports a healthy server, a key that others can read, and a server that has stopped', async (t) => {
  // `doctor` objects to data in memory, which is where Debian 13 keeps /tmp.
  const server = await startServer(t, {
    secure: true,
    dataDir: join(temporaryFolder(t, '/var/tmp'), 'data'),
  });
  const environment = {
    ...server.environment,
    BRAMBLE_LISTEN: server.address,
    BRAMBLE_DATA: server.dataDir,
  };
  chmodSync(`${server.dataDir}.key`, 0o644);
  const well = await doctor({ environment });
  t.is(well.exit, 0, well.stdout);
  const found = read(well.stdout);
  for (const about of ['configuration', 'server', 'leader', 'version']) t.is(found.get(about)?.state, 'ok');
  t.like(found.get('key'), { state: 'warning', remedy: `chmod 600 ${server.dataDir}.key` });
  t.regex(found.get('writes')?.text ?? '', /fsync latency: median [\d.]+ ms/);

  const clientKey = `${server.dataDir}-client.key`;
  await bramble(t, ['key', 'derive', `${server.dataDir}.key`, clientKey, '--role', 'client']);
  const forClients = { ...environment, BRAMBLE_KEY_FILE: clientKey };
  const withClientKey = read((await doctor({ environment: forClients })).stdout);
  t.regex(
    withClientKey.get('key')?.remedy ?? '',
    /BRAMBLE_KEY_FILE.*unset it/,
    'the remedy is not to create a new key',
  );

  await server.kill();
  const afterStop = await doctor({ environment });
  t.is(afterStop.exit, 1);
  t.regex(read(afterStop.stdout).get('server')?.text ?? '', /does not respond/);
});

test('doctor: examines the cluster in BRAMBLE_SERVERS if no server is configured', async (t) => {
  const server = await startServer(t, { secure: true });
  const { environment } = server;
  t.is(environment.BRAMBLE_SERVERS, server.address);
  const well = await doctor({ environment });
  t.is(well.exit, 0, well.stdout);
  const found = read(well.stdout);
  for (const about of ['server', 'leader', 'version']) t.is(found.get(about)?.state, 'ok');
  t.false(found.has('data'), 'there is no data directory to check');
  await server.kill();
  const afterStop = await doctor({ environment });
  t.is(afterStop.exit, 1);
  t.is(read(afterStop.stdout).get('servers')?.text, `none responds at ${server.address}`);
});

test('doctor: names what is wrong in a configuration file', async (t) => {
  const result = await bramble(t, ['doctor', join('no', 'such.json')]);
  t.is(result.code, 1);
  t.regex(result.stdout.toString(), /wrong {4}configuration: Cannot read the configuration .*such\.json/);
});

test('doctor: leaves no trace in an empty data directory, and reports one that holds foreign files', async (t) => {
  const folder = temporaryFolder(t);
  const examine = async () => (await checkDisk(folder)).map(({ about, state }) => `${about} ${state}`);
  t.true((await examine()).every((line) => !/^(data|lock) /.test(line)));
  t.deepEqual(readdirSync(folder), []);
  writeFileSync(join(folder, 'thesis.tex'), '');
  t.true((await examine()).includes('data wrong'));
});

test('doctor: rates the host’s disk, clock, buffers and power', (t) => {
  const states = (...findings: readonly (Finding | readonly Finding[])[]): string[] =>
    findings.flat().map((finding) => finding.state);
  t.deepEqual(states(assessSpace('/d', 2e9, 9e9), assessSpace('/d', 2e9, 32e9)), ['ok', 'warning']);
  t.deepEqual(states(assessMedium('SSD'), assessMedium('SD card'), assessMedium('memory')), [
    'ok',
    'warning',
    'wrong',
  ]);
  t.deepEqual(
    states(
      assessSyncLatency([60, 70, 400]),
      assessSyncLatency([160, 170, 1]),
      assessSyncLatency([1, 1, 7_000]),
    ),
    ['ok', 'warning', 'warning'],
  );
  t.deepEqual(states(assessClock('yes'), assessClock('no'), assessClock(null)), ['ok', 'warning', 'ok']);
  t.deepEqual(states(assessBuffers('4194304\n'), assessBuffers('212992\n'), assessBuffers(null)), [
    'ok',
    'warning',
  ]);
  t.deepEqual(states(assessPower(0), assessPower(0x5_0000), assessPower(null)), ['ok', 'warning']);
});
