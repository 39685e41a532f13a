/**
 * Checks rejections based on a server's local state: an unknown session, a stale fencing token, or a sequence number
 * above the window. Such a rejection is wrong if a server with a higher applied index contradicts it.
 */

import type { Reason } from '../../core/base/codes.ts';
import type { Server } from '../../core/server/server.ts';

type ServerState = Server['inside'];

interface ObservedRequest {
  readonly session: number;
  readonly sequence: number;
  readonly slot: number | undefined;
  /** The fencing token to renew, or null if the request is not a renewal. */
  readonly token: number | null;
}

/** Describes why a rejection by the server `inside` is wrong, or returns null. `servers` lists all running servers. */
export function checkRejection(
  { session, sequence, slot, token }: ObservedRequest,
  reason: Reason,
  { inside, servers }: { readonly inside: ServerState | null; readonly servers: readonly ServerState[] },
): string | null {
  if (session === 0) return null;
  const appliedIndex = inside?.appliedIndex ?? 0;
  const serversAhead = servers.filter((server) => server.appliedIndex > appliedIndex);
  if (reason === 'session-unknown' || reason === 'token-not-current') {
    const isAlive = serversAhead.some(
      ({ machine }) =>
        machine.hasSession(session) && (token === null || machine.grant(token)?.session === session),
    );
    const subject = token === null ? `session ${session}` : `token ${token} of session ${session}`;
    const problem = `reports ${subject} as ended at entry ${appliedIndex}, but a server with a higher applied index still has it`;
    return isAlive ? problem : null;
  }
  if (reason !== 'above-window') return null;
  for (const { machine } of serversAhead) {
    const { type } = machine.requestState(session, sequence, 0, slot);
    if (type === 'unseen' || type === 'answered')
      return `rejects request ${sequence} of session ${session}, which is ${type} on a server with a higher applied index`;
  }
  return null;
}
