/**
 * The load simulation. The other simulations vary the faults. This one raises the load past what the servers or their
 * links can carry, and lowers it again. Overload may slow a cluster, but must not topple it.
 */

import { Prng } from '../../core/base/prng.ts';
import { type Run, Runner, type RunOptions, type Steps } from '../runner.ts';
import { readBesideBackup, readBesideSnapshot, readLogs } from './slow-links.ts';
import {
  matchPreviousRelease,
  overloadWithAppends,
  overloadWithLockBurst,
  overloadWithLocks,
  overloadWithReads,
} from './slow-servers.ts';
import { type Cast, LoadStage } from './stage.ts';
import { freezeInTurn } from './weak-servers.ts';

const RUN_MS_MAX = 600_000;

/** Each script, and its number of servers. */
const SCRIPTS = {
  'lock-clients': [overloadWithLocks, 3],
  appenders: [overloadWithAppends, 3],
  readers: [overloadWithReads, 3],
  'log-readers': [readLogs, 3],
  backup: [readBesideBackup, 3],
  snapshot: [readBesideSnapshot, 3],
  freezes: [freezeInTurn, 5],
  'earlier-rate': [matchPreviousRelease, 3],
  'lock-burst': [overloadWithLockBurst, 3],
} satisfies Record<string, [(stage: LoadStage) => Promise<void>, number]>;

type ScriptName = keyof typeof SCRIPTS;

export const LOAD_SCRIPT_NAMES = Object.keys(SCRIPTS) as ScriptName[];

const choosesReleases = (scenario: string): boolean => /^(mixed-releases$|servers=|clients=)/.test(scenario);

/** Only the scenarios that name the previous release have it, so that other runs need no git history. */
export const needsReleases = (scenarios: readonly string[]): boolean =>
  scenarios.some((name) => name === 'earlier-rate' || choosesReleases(name));

function chooseScript({ seed, scenarios = [] }: RunOptions): ScriptName {
  const [named, ...others] = scenarios.filter((name) => !choosesReleases(name));
  if (others.length > 0 || (named !== undefined && !Object.hasOwn(SCRIPTS, named)))
    throw new Error(`a load run has one of the scenarios ${LOAD_SCRIPT_NAMES.join(', ')}`);
  // That script needs git history.
  const drawn = new Prng(seed)
    .fork()
    .fork()
    .pick(LOAD_SCRIPT_NAMES.filter((name) => name !== 'earlier-rate'));
  return (named ?? drawn) as ScriptName;
}

function chooseCast({ scenarios = [], releases = [] }: RunOptions): Cast {
  const releaseOf = (part: string) => {
    const wanted = scenarios.find((name) => name.startsWith(`${part}=`))?.split('=')[1];
    if (wanted === undefined) return null;
    const release = releases.find(({ name }) => name === wanted);
    if (release !== undefined) return release;
    throw new Error(
      `${part}=${wanted} names none of the releases ${releases.map(({ name }) => name).join(', ')}`,
    );
  };
  const isMixed = scenarios.includes('mixed-releases');
  return { servers: releaseOf('servers'), clients: releaseOf('clients'), isMixed, releases };
}

export function simulateLoad(options: RunOptions): Steps<Run> {
  const runner = new Runner(options);
  const [name, cast] = [chooseScript(options), chooseCast(options)];
  const [script, servers] = SCRIPTS[name];
  return runner.run(
    runner.script(RUN_MS_MAX, async () => {
      runner.log?.(`scenario ${name}`);
      const stage = new LoadStage(runner, cast, servers);
      await script(stage);
      runner.results.leaders = stage.cluster.terms.size;
      runner.results.entries = Math.max(...stage.cluster.servers.map(({ raft }) => raft?.commitIndex ?? 0));
      if (stage.missed.length > 0) runner.fail(`${name}: ${stage.missed.join('; ')}`);
    }),
  );
}
