// Stand-ins for the collaborators of the replica's parts.

import { SILENT_LOGGER } from '#core/base/ports.ts';
import { PauseAwareClock } from '#core/server/pause-aware-clock.ts';
import type { OnSettled } from '#core/transport/interface.ts';
import { decodePeerMessage } from '#core/wire/peer-codec.ts';
import type { PeerMessage } from '#core/wire/peer-messages.ts';
import type { ManualClock } from '../../support/manual-clock.ts';

export const SNAPSHOT = {
  index: 10,
  term: 1,
  configuration: new Uint8Array(),
  machine: new Uint8Array(9),
  logs: [],
};

export const portsOn = (clock: ManualClock) => ({
  clock,
  pauseAwareClock: new PauseAwareClock(clock),
  logger: SILENT_LOGGER,
});

/** Peers that pass each sent message to `receive`. */
export const peersTo = (receive: (message: PeerMessage, over: OnSettled) => unknown) => ({
  send(_node: string, message: Uint8Array, over: OnSettled = () => {}): void {
    const decoded = decodePeerMessage(message);
    if (decoded.ok) receive(decoded.value, over);
  },
});
