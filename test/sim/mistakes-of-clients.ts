// Planted mistakes of clients that go on where they were: in a log that was made anew, after a gap, after a sleep, from another
// address. mistakes.ts says what they are for.

import type { Mistake } from './mistakes.ts';
import { LOST_RELEASES, TRAVELLER, WATCHER } from './which-seeds.ts';

export const MISTAKES_OF_CLIENTS: readonly Mistake[] = [
  {
    title: 'another log of the same name is gone on with',
    file: 'core/server/service/reads.ts',
    from: " && body.identity !== '' && body.identity !== identity",
    to: ' && false',
    within: 40,
    ...WATCHER,
  },
  {
    title: 'a cursor that forgets its log',
    file: 'core/client/log-record.ts',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: the source has the placeholder
    from: '@${identity}`;',
    to: '@`;',
    within: 40,
    ...WATCHER,
  },
  {
    title: 'a record that its cursor passes over',
    file: 'core/client/log-record.ts',
    from: 'cursorAt(this.offset + 1,',
    to: 'cursorAt(this.offset + 2,',
    within: 40,
    ...WATCHER,
  },
  {
    title: 'a resumed watch that begins one change too late',
    file: 'core/client/kv-watch.ts',
    from: 'this.#since = options.since ?? 0;',
    to: 'this.#since = (options.since ?? -1) + 1;',
    within: 200,
    ...WATCHER,
  },
  {
    title: "a sleeper's lock that is renewed when its time has come",
    file: 'core/client/wake.ts',
    from: '- before > SLEPT_MS_MIN;',
    to: '- before > Number.POSITIVE_INFINITY;',
    within: 20,
    ...TRAVELLER,
  },
  {
    title: 'answers that go to where a client was first heard',
    file: 'core/transport/channel.ts',
    from: 'if (isNewest && from !== this.#route.address && !this.#staysPut) this.#move(from);',
    to: '',
    within: 20,
    ...TRAVELLER,
  },
  {
    title: 'an early release that its client does not repeat',
    file: 'core/client/exchange.ts',
    from: 'this.#arm(EARLY_RELEASE_REPEAT_MS);',
    to: 'this.#timer?.cancel();',
    within: 40,
    ...LOST_RELEASES,
  },
  {
    title: 'a client that asks another leader before it has repeated its release',
    file: 'core/client/session.ts',
    from: 'this.#early.conditionFor(operation) ?? this.#answeredBelow',
    to: 'this.#answeredBelow',
    within: 40,
    ...LOST_RELEASES,
  },
  {
    title: 'an entry that overtakes an early release',
    file: 'core/server/service/early-releases.ts',
    from: 'const refused = this.write();\n    if (refused !== null) return { refused };',
    to: '',
    within: 40,
  },
];
