// What `status` and `doctor` say about the facts that they could not fetch in time.

import test from 'ava';
import { printStatus } from '#cli/status-report.ts';
import { CODES } from '#core/base/codes.ts';
import { RefusedError, UnreachableError } from '#core/base/errors.ts';
import type { Client, ClusterStatus } from '#core/index.ts';
import type { Context } from '#host/parsing/command.ts';
import { Settings } from '#host/parsing/settings.ts';
import { queryTool } from '#host/process/system-tool.ts';
import { diagnose } from '#node-manager/diagnosis/diagnosis.ts';
import { unlessLate } from '#node-manager/doctor/finding.ts';
import { checkServices } from '#node-manager/doctor/services.ts';
import { attempt, readServiceFacts } from '#service-manager/status/summary.ts';
import { memoryOutput } from '../cli/support.ts';

const STATUS = {
  cluster: 'c',
  clusterId: 'c1',
  leader: 'n1',
  term: 1,
  members: [],
  servers: [],
} as unknown as ClusterStatus;
const FORBIDDEN = new RefusedError('forbidden', CODES.badRequest, 'not-allowed-for-this-key');

/** The reports of a cluster whose every read rejects with `error`. */
async function reportsAfter(error: Error) {
  const read = () => Promise.reject(error);
  const client = new Proxy({}, { get: () => ({ list: read, snapshot: read }) }) as Client;
  const services = await readServiceFacts(client, STATUS);
  const diagnosis = diagnose({ status: STATUS, agentView: null, services, showsAliases: false });
  const print = async (isTerminal: boolean, isJson = false) => {
    const { output, stdout, stderr } = memoryOutput({ NO_COLOR: '1' }, isTerminal);
    const settings = new Settings(new Map([['json', { value: isJson, source: 'flag' }]]));
    await printStatus({ output, settings } as Context, { ...diagnosis, status: STATUS });
    return { stdout: stdout.text, stderr: stderr.text };
  };
  return {
    terminal: (await print(true)).stdout,
    stderr: (await print(false)).stderr,
    json: JSON.parse((await print(false, true)).stdout),
    findings: await checkServices(client, diagnosis),
  };
}

test('status and doctor name the reads that have failed, and give no all-clear', async (t) => {
  for (const error of [
    new UnreachableError('timed out'),
    new RefusedError('busy', CODES.unavailable, 'none'),
  ]) {
    const { terminal, stderr, json, findings } = await reportsAfter(error);
    for (const text of [terminal, stderr])
      t.regex(text, /^This report is incomplete, .*the locks; the services/);
    t.notRegex(terminal, /No problem found/);
    t.true(json.missing.includes('the locks'));
    t.like(findings[1], {
      state: 'warning',
      text: 'not checked, because the locks could not be read in time',
    });
  }
});

test('what an observer’s key may never read is not reported as late', async (t) => {
  const { terminal, stderr, json, findings } = await reportsAfter(FORBIDDEN);
  t.regex(terminal, /^No problem found/);
  t.deepEqual([stderr, json.missing, findings], ['', undefined, []]);
});

test('a read that does not end is missing, and one with an empty result is not', async (t) => {
  const missing: string[] = [];
  const pending = setInterval(() => {}, 1_000);
  t.teardown(() => clearInterval(pending));
  t.is(await attempt(new Promise(() => {}), () => missing.push('endless'), 1), null);
  t.deepEqual(await attempt(Promise.resolve([]), () => missing.push('empty')), []);
  t.deepEqual(missing, ['endless']);
});

test('doctor warns of a program that does not respond, but not of one that is not installed', async (t) => {
  const check = (name: string, timeoutMs: number) =>
    unlessLate(
      'unit',
      queryTool(name, ['60'], timeoutMs).then(() => []),
    );
  t.like(await check('sleep', 10), [
    { about: 'unit', state: 'warning', text: 'not checked, because sleep did not respond within 0.01 s' },
  ]);
  t.deepEqual(await check('no-such-program', 60_000), []);
});
