// The differential test: every example of the previous release has the same result with today's build, unless
// differences.ts lists the difference.
//
// BRAMBLE_TEST_EXAMPLES=REGEX selects examples by their command.

import process from 'node:process';
import type { TestFn } from 'ava';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { CURRENT, previousRelease } from '../support/releases.ts';
import { DIFFERENCES } from './differences.ts';
import { compareBuilds, type Finding } from './differential.ts';
import { examplesOf } from './examples.ts';
import type { StateName } from './states.ts';

const { BRAMBLE_TEST_EXAMPLES: selection = '' } = process.env;
const { commit, version } = PREVIOUS_RELEASE;

/** The findings with the changes that differences.ts does not list. */
export function unlisted(findings: readonly Finding[]): Finding[] {
  const listed = DIFFERENCES.flatMap(({ examples = [] }) => examples);
  return findings.flatMap((finding) => {
    const entries = listed.filter(
      ({ states, command, exit = finding.exit }) =>
        states.includes(finding.state) && command.test(finding.command) && exit === finding.exit,
    );
    const changes = finding.changes.filter((change) => !entries.some((entry) => entry.change.test(change)));
    return changes.length === 0 ? [] : { ...finding, changes };
  });
}

export const describe = ({ command, changes, stderr }: Finding): string =>
  [command, ...changes, `stderr: ${JSON.stringify(stderr)}`].join('\n    ');

export function testExamples(test: TestFn, state: StateName): void {
  test(`${state}: the examples of ${version} have the same results with today’s build`, async (t) => {
    t.timeout(1_800_000);
    const builds = [await previousRelease(), CURRENT] as const;
    const examples = examplesOf(commit).filter(({ command }) => new RegExp(selection).test(command));
    const findings = await compareBuilds(builds, state, examples);
    const exits = Map.groupBy(findings, ({ exit }) => exit);
    t.log(
      `${findings.length} examples; exit codes: ${[...exits].map(([exit, all]) => `${exit} (${all.length})`).join(', ')}`,
    );
    for (const finding of findings) if (finding.changes.length > 0) t.log(describe(finding));
    t.true(findings.length > 0);
    t.deepEqual(unlisted(findings).map(describe), [], 'Fix the break, or list it in differences.ts');
  });
}
