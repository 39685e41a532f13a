// Mutations of a service's life cycle.

import type { Mutation } from './mutation.ts';

const FOLDER = 'service-manager/life-cycle';
const episode = (name: string) => ({ isServices: true, within: 40, scenarios: [name] });

export const SERVICES: readonly Mutation[] = [
  {
    ...episode('outage'),
    title: 'a standby does not wait for the last holder after an outage',
    file: `${FOLDER}/witness.ts`,
    from: 'return token >= this.#aliveFrom && !this.#isCutOff();',
    to: 'return true;',
  },
  {
    ...episode('dead-board'),
    title: 'a standby waits for a holder that it has seen die',
    file: `${FOLDER}/witness.ts`,
    from: 'return token >= this.#aliveFrom && !this.#isCutOff();',
    to: 'return false;',
  },
  {
    ...episode('no-return'),
    title: 'newer files that have lost are not reported',
    file: `${FOLDER}/newer-files.ts`,
    from: '[...(isPassedOver ? [store.path] : []), ...copies]',
    to: '[]',
  },
  {
    ...episode('planned-move'),
    title: 'a service that ignores its signal is left to systemd, which prevents the final save',
    file: `${FOLDER}/program-resource.ts`,
    from: 'this.#program.stop({ isSignalled: true, timeoutMs });',
    to: 'return;',
  },
  {
    ...episode('planned-move'),
    title: 'a service that stops slowly is killed after the grace period',
    file: `${FOLDER}/program-resource.ts`,
    from: '{ isSignalled: true, timeoutMs }',
    to: '{ isSignalled: true, timeoutMs: null }',
  },
  {
    ...episode('unready-standby'),
    title: 'a standby checks its readiness only once',
    file: `${FOLDER}/campaign.ts`,
    from: 'if (attempt.aborted) return null;',
    to: 'if (attempt.aborted || current === null) return null;',
  },
  {
    ...episode('restore'),
    title: 'a holder releases its lock before its service has stopped',
    file: `${FOLDER}/program-resource.ts`,
    from: 'await this.#ended;',
    to: '',
  },
];
