// What a release has stored on a node opens whole with today's program. stored/record.ts records the fixtures.

import { join } from 'node:path';
import process from 'node:process';
import type { TestFn } from 'ava';
import { startProgram } from '../support/processes.ts';
import { partsOf } from './stored/contents.ts';

const SANDBOX = join(import.meta.dirname, '../service-manager/units/series/sandbox.sh');
const CHECK = join(import.meta.dirname, 'stored/check.ts');

/** The oldest release, and the oldest one with queues and folders. */
export const CI_RELEASES: readonly string[] = ['0.1.0', '0.12.0'];

export function testStoredData(test: TestFn, version: string): void {
  test.serial(`the data, the backup and the settings of a node of ${version} open whole`, async (t) => {
    t.timeout(600_000);
    const args = ['--uts', 'sh', SANDBOX, process.execPath, CHECK, version];
    const { code, stdout, stderr } = await startProgram(t, 'unshare', args).ended;
    t.is(code, 0, stderr);
    t.deepEqual(`${stdout}`.trim().split('\n'), ['backup', 'data directory', ...partsOf(version)]);
  });
}
