// Mutations of elections, consumers, queues and periodic jobs.

import type { Mutation } from './mutation.ts';

const FOLDER = 'core/client/recipes';
const COMMIT = 'this.#revision = await writeState(client, [put, ...writes], context, { shorten, warn });';
const COMMIT_POSITION =
  'this.#revision = await writeState(client, [put], { action, lock }, { shorten, warn });';
const COMMIT_WRITES = 'if (writes.length > 0) await client.write(writes, { lock });';
const SEEDS = { scenarios: ['recipes'], within: 100 };

export const RECIPES: readonly Mutation[] = [
  {
    ...SEEDS,
    title: 'candidates acquire the lock of an election in shared mode',
    file: `${FOLDER}/elections.ts`,
    from: 'try: options.try,',
    to: 'try: options.try, shared: true,',
  },
  {
    ...SEEDS,
    title: 'an observer that is cut off keeps reporting its last leader',
    file: `${FOLDER}/observer.ts`,
    from: 'if (json === lastReportedJson) continue;',
    to: 'if (json === lastReportedJson || state === UNKNOWN) continue;',
    kinds: ['client-cut', 'partition'],
  },
  {
    ...SEEDS,
    title: 'a consumer commits its writes before its position',
    file: `${FOLDER}/consumer-run.ts`,
    from: COMMIT,
    to: COMMIT_WRITES + COMMIT_POSITION,
    kinds: ['client-killed', 'client-paused', 'partition'],
  },
  {
    ...SEEDS,
    title: 'a consumer commits its position before its writes',
    file: `${FOLDER}/consumer-run.ts`,
    from: COMMIT,
    to: COMMIT_POSITION + COMMIT_WRITES,
    kinds: ['client-killed', 'client-paused', 'partition'],
  },
  {
    ...SEEDS,
    title: 'a worker completes its job before it commits the result',
    file: `${FOLDER}/queue/steps.ts`,
    from: 'await this.#end(parsed, null, writes, options);',
    to: 'await this.#end(parsed, null); await this.#write(parsed.token, writes);',
    kinds: ['client-killed', 'client-paused', 'partition'],
  },
  {
    ...SEEDS,
    title: 'a queue gives a running job to another worker',
    file: `${FOLDER}/queue/admission.ts`,
    from: 'jobs.filter(({ isRunning }) => !isRunning);',
    to: 'jobs;',
  },
  {
    ...SEEDS,
    title: 'a failed job waits for another worker without a deadline',
    file: `${FOLDER}/queue/admission.ts`,
    from: 'return this.#hasPassed(dueAtMs + PREFERENCE_MS);',
    to: 'return false;',
  },
  {
    ...SEEDS,
    title: 'a queue ignores the retry delay',
    file: `${FOLDER}/queue/admission.ts`,
    from: '!job.isDelayed && !reserved.has(job)',
    to: '!reserved.has(job)',
  },
  {
    ...SEEDS,
    title: 'a crash counts against each job of its worker',
    file: `${FOLDER}/queue/suspects.ts`,
    from: '!wasAlone && job.attemptsMax > 1;',
    to: 'false;',
    also: [{ file: `${FOLDER}/queue/suspects.ts`, from: 'losses: (job.losses ?? 0) + 1, ', to: '' }],
  },
  {
    ...SEEDS,
    title: 'a job does not check its period again after waiting for the lock',
    file: `${FOLDER}/jobs.ts`,
    from: 'const due = await this.#check(current, latest);',
    to: 'const due = { ...initialCheck, ...latest };',
  },
];
