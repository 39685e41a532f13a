/** `bramble check-health`: runs a unit's health check as that unit would. */

import { print } from '../../host/io/report.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS, JSON_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import { describeWithOutput } from '../../service-manager/health/check-failure.ts';
import { CHECK_FLAGS, readCheck } from '../../service-manager/health/check-flags.ts';

export const CHECK_HEALTH: Command = {
  words: ['check-health'],
  family: 'local',
  summary: 'Run the health check of a unit once, as that unit would',
  details: [
    'NAME is the address of a bramble-vip@ unit, the name of a bramble-failover@ unit, or that of the unit or container which it runs. The check runs with that unit’s saved variables, user, sandbox and drop-ins, so it can fail here although it passes under sudo. The unit need not run, and is not disturbed.',
    'It needs root and the Debian package. With --json, it prints {"unit","check","problem"}; problem is null if the check passed.',
  ],
  positionals: [{ name: 'NAME' }],
  flags: [JSON_FLAG],
  exits: [EXIT.no],
  exitNotes: ['1 the check failed, or the unit has none.'],
  examples: ['sudo bramble check-health 192.168.1.53', 'sudo bramble check-health web'],
  async run(context) {
    const { checkInUnit } = await import('../../service-manager/units/check-in-unit.ts');
    const result = await checkInUnit(context, (context.positionals[0] as string).trim());
    const { unit, check, problem } = result;
    const text =
      check === null
        ? `${unit} has no health check. If you have set BRAMBLE_CHECK, sudo bramble doctor shows why it had no effect.`
        : `Health check: ${check}\nIn ${unit}, it ${problem ?? 'passed.'}`;
    await print(context, result, text);
    return problem === null ? EXIT.fine : EXIT.no;
  },
};

export const RUN_CHECK: Command = {
  words: ['run-check'],
  family: 'client',
  hidden: true,
  summary: 'Run the health check once, and print its result as JSON',
  details: ['bramble check-health runs this command in a copy of the unit.'],
  positionals: [],
  flags: [...CHECK_FLAGS, ...CLIENT_FLAGS],
  examples: ['bramble run-check'],
  async run(context) {
    const check = readCheck(context);
    const { runCheck } = await import('../../service-manager/health/health.ts');
    const failure =
      check === null
        ? { cause: 'no check is set' }
        : await runCheck(check, context.folder, new AbortController().signal);
    const problem = failure && describeWithOutput(failure);
    await context.output.json({ check: check?.command ?? null, problem });
    return EXIT.fine;
  },
};
