/**
 * Checks refusals that rest on what a server remembers: the server says that a session or a grant is over, or that a
 * request's number is too high. Such a refusal is false if a server that has applied more entries knows otherwise.
 */

import type { Reason } from '../../core/base/codes.ts';
import type { Server } from '../../core/server/server.ts';

type Inside = Server['inside'];

interface Asked {
  readonly session: number;
  readonly sequence: number;
  readonly slot: number | undefined;
  /** The token of the grant that the client wants to renew; null: the request is no renewal. */
  readonly token: number | null;
}

/** Returns what is wrong with a refusal by the server of `inside`, or null. `servers`: all running servers. */
export function falseDenial(
  { session, sequence, slot, token }: Asked,
  reason: Reason,
  { inside, servers }: { readonly inside: Inside | null; readonly servers: readonly Inside[] },
): string | null {
  if (session === 0) return null;
  const appliedIndex = inside?.appliedIndex ?? 0;
  const others = servers.filter((server) => server.appliedIndex > appliedIndex);
  if (reason === 'session-unknown' || reason === 'token-not-current') {
    const isAlive = others.some(
      ({ machine }) =>
        machine.hasSession(session) && (token === null || machine.grant(token)?.session === session),
    );
    const what = token === null ? `session ${session}` : `token ${token} of session ${session}`;
    const problem = `calls ${what} over at entry ${appliedIndex}, and a server that applied more knows it`;
    return isAlive ? problem : null;
  }
  if (reason !== 'above-window') return null;
  for (const { machine } of others) {
    const { type } = machine.requestState(session, sequence, 0, slot);
    if (type === 'unseen' || type === 'answered')
      return `denies request ${sequence} of session ${session}, which is ${type} where more was applied`;
  }
  return null;
}
