/** Prints the result of `bramble status`, and explains why it has none. */

import { UnreachableError } from '../core/base/errors.ts';
import type { ClusterStatus } from '../core/index.ts';
import { readServers } from '../host/connection/client.ts';
import { backupOfNode, describeBackup } from '../host/installation/backups.ts';
import { exportsOfRunningLab } from '../host/installation/running-labs.ts';
import { describeDatagramSize, pathSizes } from '../host/io/path-sizes.ts';
import { columns } from '../host/io/record-text.ts';
import { describeAvailableRaise } from '../host/io/versions.ts';
import type { Context } from '../host/parsing/command.ts';
import { compactDuration } from '../host/parsing/durations.ts';
import { formatSize } from '../host/parsing/sizes.ts';
import { explainsSilence } from '../node-manager/diagnosis/diagnosis.ts';
import {
  type Examination,
  type ExamineOptions,
  examineThroughAgent,
} from '../node-manager/diagnosis/examine.ts';
import { remedyForStray } from '../node-manager/diagnosis/stray-servers.ts';
import { ownAilments } from '../problems/ailments.ts';
import { describeClusterBackups } from '../problems/backups.ts';
import { diskFacts } from '../problems/disk-facts.ts';
import { fullness } from '../problems/rules/cluster.ts';
import { slowness } from '../problems/slowness.ts';
import { type TableUsage, tableUsage } from '../problems/table-usage.ts';
import { describeMissing, serviceLines } from '../service-manager/status/summary.ts';
import { headline, problemLines, problemsJson } from './problem-lines.ts';

const PLAIN = { colour: (_: string, text: string): string => text };

function statusJson(examination: Examination): object {
  const { status, rows, facts, unchecked } = examination;
  const missing = examination.services?.missing ?? [];
  const slow = slowness(status);
  const backup = backupOfNode(status);
  const others = new Map(facts.otherServers?.map((server) => [server.address, server]));
  return {
    ...status,
    tables: tableUsage(status),
    ...(rows.length > 0 && { services: rows }),
    ...(slow !== null && { slow }),
    ...(backup !== null && { backup }),
    ...(facts.backups && { clusterBackups: facts.backups }),
    ...(others.size > 0 && { otherServers: [...others.values()] }),
    problems: problemsJson(examination),
    hasAgent: unchecked === null,
    ...(missing.length > 0 && { missing }),
  };
}

export async function printStatus({ output, settings }: Context, examination: Examination): Promise<void> {
  if (settings.switch('json')) return output.json(statusJson(examination));
  const { status, rows, unchecked } = examination;
  const { isTerminal, colour } = output;
  const worst = headline(examination, isTerminal ? output : PLAIN);
  const allClear = unchecked === null ? 'No problem found.' : 'No problem found in what the servers report.';
  const missing = describeMissing(examination.services);
  const headlines = [worst, missing && (isTerminal ? colour('yellow', missing) : missing)].filter(
    (line) => line !== null,
  );
  if (isTerminal) await output.line(headlines.join('\n') || colour('green', allClear));
  // A healthy cluster leaves stderr empty, or cron would send mail.
  else for (const line of headlines) output.message(line);
  const leader = status.leader ?? colour('red', 'none');
  await output.line(`cluster ${status.cluster} (${status.clusterId}), leader ${leader}, term ${status.term}`);
  const tables = tableUsage(status);
  const services = serviceLines(rows, output);
  const notes = noteLines(examination, isTerminal);
  const problems = problemLines(examination, output);
  const sections = [
    columns(memberRows(status)),
    columns(isTerminal ? readableTableRows(tables) : tableRows(tables)),
    ...(isTerminal ? [services, notes, problems] : [notes, problems, services]),
  ];
  // Scripts read the piped lines, so only a terminal gets blank lines and rounded sizes.
  for (const lines of sections)
    for (const line of isTerminal && lines.length > 0 ? ['', ...lines] : lines) await output.line(line);
  if (status.servers.some((server) => server.status?.insecure === true))
    output.message('This cluster is insecure: anyone who can send it a datagram has full access.');
}

/** What the servers and the backups report, without a verdict. */
function noteLines({ status, facts, unchecked }: Examination, isTerminal: boolean): string[] {
  const backup = backupOfNode(status);
  const raiseNotice = describeAvailableRaise(status);
  return [
    ...status.servers.flatMap((server) => {
      if (server.status !== null)
        return ownAilments(server.status).length === 0
          ? []
          : `${server.status.node}: ${server.status.health}`;
      const remedy = remedyForStray(status, server);
      return [`${server.address}: ${server.problem ?? 'no answer'}`, ...(remedy ? [`→ ${remedy}`] : [])];
    }),
    ...pathSizes(status)
      .filter(({ lostBytes }) => !isTerminal || lostBytes > 0)
      .map(describeDatagramSize),
    ...describeDisks(status),
    ...(backup === null ? [] : [describeBackup(backup)]),
    ...(facts.backups ? [describeClusterBackups(facts.backups, compactDuration)] : []),
    ...(raiseNotice === null ? [] : [`\`bramble cluster-version raise\` is due: ${raiseNotice}`]),
    ...(unchecked === null ? [] : [unchecked]),
  ];
}

function describeDisks({ servers }: ClusterStatus): string[] {
  const disks = servers.flatMap(({ status }) => {
    const disk = status && diskFacts(status);
    if (!disk) return [];
    const checked = disk.checkedMsAgo === undefined ? 'not yet' : `${compactDuration(disk.checkedMsAgo)} ago`;
    return `${status.node} ${checked}, ${disk.repairs} ${disk.repairs === 1 ? 'repair' : 'repairs'}`;
  });
  return disks.length === 0 ? [] : [`disks checked: ${disks.join('; ')}`];
}

/** Rethrows the command's error, with the cause if an agent knows it, or with the way to a lab that the user may mean. */
export async function explainFailure(
  context: Context,
  options: ExamineOptions,
  error: unknown,
): Promise<never> {
  const lab = context.settings.source('servers') === 'default' ? exportsOfRunningLab() : null;
  if (lab !== null && error instanceof Error)
    error.message += `\nA lab is running. To use its cluster, run:\n  ${lab.join('\n  ')}`;
  if (lab !== null || !(error instanceof UnreachableError)) throw error;
  const servers = readServers(context);
  const diagnosis = await examineThroughAgent(servers, options);
  if (diagnosis === null || !explainsSilence(diagnosis)) throw error;
  const summary = `Cannot get the status: none of the servers (${servers.join(', ')}) responded. An agent reports:`;
  // The constructor would escape the line breaks.
  error.message = [summary, ...problemLines(diagnosis, PLAIN)].join('\n');
  throw error;
}

export function tableRows(tables: readonly TableUsage[]): string[][] {
  if (tables.length === 0) return [];
  const rows = tables.map((usage) => {
    const { table, used, limit, unit } = usage;
    const code = fullness(usage);
    const note = code === null ? '' : code === 'table-full' ? ', full' : ', nearly full';
    const name = unit === 'bytes' ? `${table} (bytes)` : table;
    return [name, String(used), String(limit), `${Math.floor((100 * used) / limit)}%${note}`];
  });
  return [['TABLE', 'USED', 'LIMIT', 'USE'], ...rows];
}

function readableTableRows(tables: readonly TableUsage[]): string[][] {
  const amount = (value: number, { unit }: TableUsage): string =>
    unit === 'entries' ? value.toLocaleString('en') : formatSize(value);
  return tableRows(tables).map((row, at) => {
    const usage = tables[at - 1];
    if (usage === undefined) return row;
    return [usage.table, amount(usage.used, usage), amount(usage.limit, usage), ...row.slice(3)];
  });
}

function memberRows(status: ClusterStatus): string[][] {
  const rows = [['MEMBER', 'ADDRESS', 'ROLE', 'COMMITTED', 'APPLIED', 'LAG', 'REACHABLE']];
  const commitIndexMax = Math.max(0, ...status.members.map((member) => member.commitIndex));
  for (const member of status.members) {
    // The Raft log is never empty, so a commit index of 0 means unknown: this member has not responded to the current
    // leader.
    const isKnown = member.commitIndex > 0;
    const indexes = [member.commitIndex, member.appliedIndex, commitIndexMax - member.appliedIndex];
    rows.push([
      member.id,
      member.address,
      member.voter ? member.role : `${member.role}, no voter`,
      ...indexes.map((index) => (isKnown ? String(index) : '–')),
      member.reachable ? 'yes' : 'no',
    ]);
  }
  return rows;
}
