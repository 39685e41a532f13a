/**
 * The service simulation. Three nodes run the real life cycle of `elect` and `vip` (service-manager/life-cycle) for a model service
 * with a folder. Two copies must never run, every loss beyond the promise must be reported and its files kept, and the
 * service must return. With a probe, `status` must not keep saying `ok` while the service does not serve. In a
 * group, that holds for each member, and no dependent may start without its primary, or outlast it.
 */

import { type Run, Runner, type RunOptions, type Steps } from '../runner.ts';
import { EPISODES } from './episodes.ts';
import { GROUP_EPISODES } from './group-episodes.ts';
import { type Episode, ServiceStage } from './stage.ts';

const RUN_MS_MAX = 900_000;

type EpisodeName = keyof typeof EPISODES;

export const EPISODE_NAMES = Object.keys(EPISODES) as EpisodeName[];
export const GROUP_EPISODE_NAMES = Object.keys(GROUP_EPISODES) as EpisodeName[];

/**
 * Without scenarios, a seed has the mixed faults and one episode that it draws, in either order. The scenario `groups`
 * does the same with the episodes of groups.
 */
export function simulateServices(options: RunOptions): Steps<Run> {
  const runner = new Runner(options);
  const drawsGroup = options.scenarios?.join() === 'groups';
  const named = (drawsGroup ? [] : (options.scenarios ?? [])) as readonly EpisodeName[];
  if (!named.every((name) => EPISODE_NAMES.includes(name)))
    throw new Error(`a service run has the scenarios ${EPISODE_NAMES.join(', ')}`);
  const drawn: EpisodeName[] = [
    runner.prng.pick(drawsGroup ? GROUP_EPISODE_NAMES : EPISODE_NAMES),
    'mixed-faults',
  ];
  if (runner.prng.chance(0.5)) drawn.reverse();
  const names = named.length > 0 ? named : drawn;
  const needs = Object.assign({}, ...names.map((name) => (EPISODES[name] as Episode).needs));
  return runner.run(
    runner.script(RUN_MS_MAX, async () => {
      const stage = new ServiceStage(runner, needs);
      let holder = await stage.settle();
      for (const name of names) {
        stage.recordFault(name, holder.name);
        await EPISODES[name].play(stage, holder);
        holder = await stage.settle();
        for (const member of stage.members)
          await member.checkFiles(member.on(holder), name, EPISODES[name].mayLose);
      }
      runner.results.leaders = stage.cluster.terms.size;
      runner.results.entries = Math.max(...stage.cluster.servers.map(({ raft }) => raft?.commitIndex ?? 0));
    }),
  );
}
