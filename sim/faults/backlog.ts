/**
 * A backlog lets heartbeats through, which the network recognizes by the size of their encrypted datagrams. The
 * session activity shares those datagrams, so it is lost while a backlog lasts.
 */

import type { Endpoint } from '../../core/transport/interface.ts';
import { decodePeerMessage } from '../../core/wire/peer-codec.ts';
import type { Network } from '../world/network.ts';

export function dropActivityDuringBacklog(endpoint: Endpoint, { backlogs }: Network): void {
  const send = endpoint.send.bind(endpoint);
  endpoint.send = (to, message, onSettled) => {
    const decoded = backlogs.size === 0 ? null : decodePeerMessage(message);
    return !(decoded?.ok === true && decoded.value.type === 'activity') && send(to, message, onSettled);
  };
}
