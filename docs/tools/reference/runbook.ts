/** The runbook's entry for each alert, from the table of problems and the advice in runbook.yml. */

import { parse } from 'yaml';
import { ALERTS, type AlertOfRows } from '../../../dashboards/alerts.ts';
import { CODES, type Code, fill, PROBLEMS } from '../../../problems/table.ts';
import { readText } from '../files.ts';
import { blocks, code, escapeProse, sentence, table } from '../markdown.ts';

const filled = (text: string): string => fill(text, (field) => field.toUpperCase());

function remedyOf(problem: Code): string {
  const [first = '', ...commands] = filled(PROBLEMS[problem].remedy).split('\n');
  return sentence([escapeProse(first), ...commands.map((command) => code(command.trim()))].join(' '));
}

const problemsTable = (codes: readonly Code[]): string =>
  table(
    ['Problem', 'Level', 'When', 'Remedy'],
    codes.map((problem) => {
      const { title, level, threshold, alert } = PROBLEMS[problem];
      const when = alert?.threshold
        ? `${threshold} The alert also needs this: ${alert.threshold}`
        : threshold;
      return [`${filled(title)} (${code(problem)})`, level, escapeProse(when), remedyOf(problem)];
    }),
  );

function introduction({ severity, forSeconds }: AlertOfRows): string {
  const wait = forSeconds > 90 ? `after ${forSeconds / 60} minutes` : `after ${forSeconds} s`;
  return `It fires ${forSeconds === 0 ? 'at once' : wait}, with the severity ${code(severity)}.`;
}

export function runbookEntries(): string {
  const advice: Readonly<Record<string, string>> = parse(readText('docs/tools/reference/runbook.yml'));
  return blocks(
    ...ALERTS.flatMap((alert) => [
      `## ${alert.name}`,
      introduction(alert),
      problemsTable(alert.codes),
      ...[advice[alert.name] ?? []].flat(),
    ]),
    '## Problems without an alert',
    problemsTable(CODES.filter((problem) => PROBLEMS[problem].alert === null)),
  );
}
