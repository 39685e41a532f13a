/** Runs the CMD of `bramble once`, unless another node has already run it in this period. */

import { LockLostError } from '../../core/base/errors.ts';
import type { JobContext, JobOptions } from '../../core/index.ts';
import { outageReporter } from '../../host/connection/client.ts';
import type { Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { refuseFormerHolder } from '../../service-manager/job/inherited-tokens.ts';
import { type RunOptions, supervise } from '../../service-manager/supervisor/supervisor.ts';

/** `jobs.once` records `exitCode` as the result of the run. */
class RunFailed extends Error {
  readonly exitCode: number;
  constructor(exitCode: number) {
    super(`CMD exited with ${exitCode}`);
    this.exitCode = exitCode;
  }
}

export function runOnce(context: Context, options: JobOptions, limits: RunOptions): Promise<number> {
  const { output, settings } = context;
  const name = context.positionals[0] as string;
  const report = (json: object): Promise<void> | undefined =>
    settings.switch('json') ? output.json({ job: name, ...json }) : undefined;
  return supervise(context, { waitMs: options.waitMs ?? options.everyMs }, async (client, supervisor) => {
    await refuseFormerHolder(context, client, `${name}.once`);
    const signal = supervisor.interrupted;
    let exitCode: number | null = null;
    const run = async ({ lock, period, attempt }: JobContext): Promise<void> => {
      await report({ period, attempt, token: lock.token });
      signal.throwIfAborted();
      const variables = { BRAMBLE_PERIOD: period, BRAMBLE_ATTEMPT: String(attempt) };
      exitCode = (await supervisor.run(client, lock, { ...limits, variables })).exitCode();
      if (exitCode !== EXIT.fine) throw new RunFailed(exitCode);
      if (!supervisor.isCutShort(exitCode) || settings.switch('finishes-work')) return;
      const { message, exit } = signal.reason as CommandError;
      output.message(`${message}, so this run of job "${name}" does not count as a success`);
      throw new RunFailed(exit);
    };
    try {
      const call = client.jobs.once(name, { ...options, signal, onOutage: outageReporter(context) }, run);
      const result = await supervisor.unlessAbandoned(call);
      if (result.type === 'skipped' && result.warning !== undefined) output.message(result.warning);
      if (result.type === 'skipped') await report({ period: result.period, skipped: result.reason });
      return EXIT.fine;
    } catch (error) {
      if (error instanceof RunFailed) return error.exitCode;
      // The supervisor has already reported this loss.
      const cause = error instanceof LockLostError ? error.cause : null;
      if (cause instanceof RunFailed && cause.exitCode === EXIT.lockLost) return EXIT.lockLost;
      if (exitCode === null || error !== signal.reason) throw error;
      throw new CommandError(
        `bramble once: interrupted while recording the result of job "${name}"; another node may run it again`,
        exitCode === EXIT.fine ? EXIT.unknown : exitCode,
      );
    }
  });
}
