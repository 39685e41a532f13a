/** Shows the state of the life cycle on this node: on stderr, and in the unit's state file. */

import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { writeUnitFile } from '../health/health-file.ts';
import { explain, type State } from '../life-cycle/machine.ts';
import type { Participant } from '../life-cycle/resource.ts';

export const STATE_PREFIX = 'State: ';

/** The states that an owner must hear of, even outside a unit. The health check and the folder announce theirs. */
const ANNOUNCEMENTS: Partial<Record<State['name'], string>> = {
  'not-ready': 'This node is not ready to take over',
  deferring: 'Waiting for the last holder',
  'backing-off': 'Backing off',
};

/** A node that is not ready tries at once if the lock is vacant, and then prints the real error instead. */
const ANNOUNCE_AFTER_MS = 2_000;

export class StateLog implements Participant {
  readonly #context: Context;
  #line = '';
  #hasSettled = false;
  #announcement: NodeJS.Timeout | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  onChange(state: State): void {
    const context = this.#context;
    const reason = explain(state);
    const line = `${STATE_PREFIX}${state.name}${reason === null ? '' : `, because ${reason}`}`;
    if (line === this.#line) return;
    this.#line = line;
    clearTimeout(this.#announcement);
    if (state.name === 'ended') return;
    // Outside a unit, cron would mail these lines.
    const isUnit = context.environment.BRAMBLE_UNIT !== undefined;
    const announcement = ANNOUNCEMENTS[state.name];
    const announce = (): void => notice(context, `${announcement}: ${reason}`);
    if (isUnit) notice(context, line);
    if (state.name === 'not-ready') this.#announcement = setTimeout(announce, ANNOUNCE_AFTER_MS);
    else if (announcement !== undefined) announce();
    else if (state.name === 'standby' && reason !== null && !isUnit)
      notice(context, `Standing by: ${reason}.`);
    // `enable` and the playbooks conclude from the file that the unit has accepted its settings.
    this.#hasSettled ||= !('stop' in state) && state.name !== 'joining' && state.name !== 'starting';
    if (this.#hasSettled) writeUnitFile(context, 'state', state.name);
  }
}
