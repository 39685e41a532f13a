// Runs a job of the log's benchmark through one of the paths that users have, in a new process.

import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { NATS } from '../baselines.ts';
import type { Cluster } from '../cluster.ts';
import { type Program, start, stderrTail, withTimeout } from '../processes.ts';
import type { Job, JobResult } from './job.ts';

export const PATHS = ['command', 'library', 'HTTP', 'Python', 'NATS'] as const;
export type Path = (typeof PATHS)[number];

const JOB_SECONDS_MAX = 300;

const beside = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

async function outputOf(program: Program): Promise<string> {
  const child = start(program);
  const ended = Promise.all([text(child.stdout as NodeJS.ReadableStream), once(child, 'close')]);
  const [output, [code]] = await withTimeout(JOB_SECONDS_MAX, program.command, ended);
  if (code !== 0) throw new Error(`${program.command} exited with ${code}: ${stderrTail(child)}`);
  return output;
}

/** The command's time includes its start. It prints a line for each record, as by default. */
async function runCommand(cluster: Cluster, job: Job): Promise<JobResult> {
  const command = (name: string, ...args: string[]): Program =>
    cluster.command(name, job.log, '--servers', job.servers.join(), ...args);
  const withInput = ({ command, args }: Program): Program => ({
    command: 'sh',
    args: ['-c', 'exec "$@" < "$0"', job.file, command, ...args],
  });
  const { logs = [], ...query } = job.query ?? {};
  const flags = Object.entries(query).map(([name, value]) =>
    value === true ? `--${name}` : `--${name}=${value}`,
  );
  const program = job.query
    ? command('read', ...logs.slice(1), ...flags)
    : job.type === 'import'
      ? withInput(command('append', '--lines'))
      : job.type === 'read'
        ? command('read', '--since', job.since, '--until', job.until)
        : command('consume', '--name', job.consumer, '--batch', `${job.batch}`, '--no-follow', '--', 'cat');
  const startedAt = performance.now();
  const output = await outputOf(program);
  const seconds = (performance.now() - startedAt) / 1_000;
  return { records: output.split('\n').length - 1, seconds };
}

export async function runJob(path: Path, cluster: Cluster, job: Job): Promise<JobResult> {
  if (path === 'command') return runCommand(cluster, job);
  const json = JSON.stringify(job);
  const program =
    path === 'NATS'
      ? { command: NATS.load, args: ['log', json, JSON.stringify(cluster.target)] }
      : path === 'Python'
        ? { command: 'python3', args: ['-B', beside('client.py'), json] }
        : { command: process.execPath, args: [beside('client.ts'), path, json] };
  return JSON.parse(await outputOf(program)) as JobResult;
}
