// The recipe commands refuse invalid arguments before they connect.

import test from 'ava';
import { COMMANDS as commands } from '#cli/table.ts';
import { runCli } from '../support.ts';

test('invalid arguments are usage errors that name the flag', async (t) => {
  for (const [line, problem] of [
    ['once a -- true', /--every TIME is required/],
    ['once a --every 1 -- true', /--every must be whole seconds/],
    ['once a --every 1500ms -- true', /--every must be whole seconds/],
    ['once a --every 367d -- true', /at most 366d/],
    ['once a --every 1d --attempts 0 -- true', /at least 1/],
    ['once a --every 1d --attempts 2 --at-most-once -- true', /mutually exclusive/],
    ['once a --every 1d --grace 1m -- true', /does not fit/],
    ['consume a -- true', /--name NAME is required/],
    ['consume a --name c --from 3 -- true', /must be start, end or a time/],
    ['consume seek a -1 --name c', /must be an offset/],
    ['work a -- true', /--name NAME is required/],
    ['work a --name q --concurrency 0 -- true', /--concurrency must be 1 to 256/],
    ['work a --name q --attempts 0 -- true', /--attempts must be 1 to/],
    ['work retry a --name q', /either the offsets of parked jobs or --all/],
    ['work drop a 1 --all --name q', /either the offsets of parked jobs or --all/],
    ['work drop a 1 2-3 --name q', /"2-3" is not an offset/],
    ['elect a', /command to run is missing/],
    ['elect a --observe -- true', /takes no CMD/],
    ['elect a --observe --leader', /mutually exclusive/],
    ['elect a --leader --value v', /mutually exclusive/],
    [`elect a --value ${'v'.repeat(100_000)}`, /at most \d+ bytes/],
    ['service register api', /ADDRESS is missing/],
  ] as const) {
    const environment = { BRAMBLE_NAME: 'other', BRAMBLE_VALUE: 'other' };
    const { exit, stderr } = await runCli(line.split(' '), { commands, environment });
    t.is(exit, 2, stderr);
    t.regex(stderr, problem);
  }
});
