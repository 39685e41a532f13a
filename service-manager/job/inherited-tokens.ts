/**
 * The chain of locks under which a command runs, and which of their fencing tokens belong to the command's cluster.
 *
 *   BRAMBLE_LOCK, BRAMBLE_TOKEN   the innermost lock. Unsetting them ends the whole chain.
 *   BRAMBLE_OUTER_LOCKS           the others, outermost first: `a=3,b=4`
 *   BRAMBLE_TOKEN_CLUSTERS        the origin of each token: `a=3@CLUSTER-ID@SERVER,SERVER;b=4@…`
 *
 * A token belongs to another cluster only if both the addresses and the cluster id differ. One cluster may have several
 * sets of addresses, and a restore gives it a new id, which must not let a former holder write.
 */

import { OuterTokenError } from '../../core/client/session/outer-token-error.ts';
import type { Client } from '../../core/index.ts';
import { shareAddress } from '../../host/parsing/addresses.ts';
import type { Context } from '../../host/parsing/command.ts';

export interface InheritedToken {
  readonly lock: string;
  readonly token: number;
  /** Empty if it is not recorded, as for a token that a script has exported itself. */
  readonly clusterId: string;
  /** Empty if they are unknown. */
  readonly servers: readonly string[];
}

export type OwnToken = Omit<InheritedToken, 'token'> & { readonly token: number | null };

export const INHERITED_TOKEN_HINT =
  'BRAMBLE_TOKEN and BRAMBLE_LOCK were inherited from an enclosing bramble lock. Unset them in processes that outlive that lock';

const split = (text: string, separator: string): string[] => text.split(separator).filter(Boolean);

/** Two clusters may each have a lock of one name, and a token of one does not replace a token of the other. */
function isSameLock(a: OwnToken, b: OwnToken): boolean {
  const isOtherId = a.clusterId !== '' && b.clusterId !== '' && a.clusterId !== b.clusterId;
  return a.lock === b.lock && (!isOtherId || shareAddress(a.servers, b.servers));
}

/** The innermost is last. Of two tokens of one lock, the later one counts. */
export function inheritedTokens(environment: Context['environment']): InheritedToken[] {
  const { BRAMBLE_LOCK, BRAMBLE_TOKEN, BRAMBLE_OUTER_LOCKS = '', BRAMBLE_TOKEN_CLUSTERS = '' } = environment;
  if (!BRAMBLE_LOCK || !BRAMBLE_TOKEN) return [];
  const origins = split(BRAMBLE_TOKEN_CLUSTERS, ';').map((origin) => origin.split('@'));
  const tokens = [...split(BRAMBLE_OUTER_LOCKS, ','), `${BRAMBLE_LOCK}=${BRAMBLE_TOKEN}`].map((pair) => {
    const [lock = '', token] = pair.split('=');
    // Two clusters may issue the same token, so each origin is used once.
    const at = origins.findIndex(([its]) => its === pair);
    const [origin = []] = at === -1 ? [] : origins.splice(at, 1);
    const [, clusterId = '', servers = environment.BRAMBLE_SERVERS ?? ''] = origin;
    return {
      lock,
      token: Number(token),
      clusterId,
      servers: split(servers, ',').map((server) => server.trim()),
    };
  });
  return tokens.filter((each) => each === tokens.findLast((other) => isSameLock(other, each)));
}

/** The variables of a chain whose innermost lock is `own`, which has no token in a rescue. Null removes a variable. */
export function chainVariables(
  outer: readonly InheritedToken[],
  own: OwnToken,
): Record<string, string | null> {
  const pairOf = ({ lock, token }: OwnToken): string => `${lock}=${token}`;
  const others = outer.filter((each) => !isSameLock(each, own));
  const origins = [...others, own].map((each) => `${pairOf(each)}@${each.clusterId}@${each.servers}`);
  return {
    BRAMBLE_LOCK: own.lock,
    BRAMBLE_TOKEN: own.token?.toString() ?? null,
    BRAMBLE_OUTER_LOCKS: others.map(pairOf).join(',') || null,
    BRAMBLE_TOKEN_CLUSTERS: own.token === null ? null : origins.join(';'),
  };
}

/** For a program that must not depend on the locks under which this command was started. */
export function withoutChain(environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const { BRAMBLE_LOCK, BRAMBLE_TOKEN, BRAMBLE_OUTER_LOCKS, BRAMBLE_TOKEN_CLUSTERS, ...others } = environment;
  return others;
}

/**
 * `own` has the tokens of the client's cluster, and `foreign` those of another. A token with other addresses and no
 * recorded cluster id is in neither.
 */
export async function sortInheritedTokens(
  { environment, settings }: Context,
  client: Client,
): Promise<Record<'own' | 'foreign', InheritedToken[]>> {
  const sorted = { own: [] as InheritedToken[], foreign: [] as InheritedToken[] };
  for (const each of inheritedTokens(environment)) {
    if (each.servers.length === 0 || shareAddress(each.servers, settings.list('servers') ?? []))
      sorted.own.push(each);
    else if (each.clusterId !== '') {
      // Any request makes the client learn its cluster's id.
      if (client.outerTokens.clusterId === '') await client.locks.find(each.lock);
      sorted[each.clusterId === client.outerTokens.clusterId ? 'own' : 'foreign'].push(each);
    }
  }
  return sorted;
}

/**
 * For a command whose steps cannot all depend on the inherited tokens: refuses to begin if one of them is stale. The
 * command may acquire `ownLock` again.
 */
export async function refuseFormerHolder(context: Context, client: Client, ownLock?: string): Promise<void> {
  const tokens = (await sortInheritedTokens(context, client)).own.filter(({ lock }) => lock !== ownLock);
  await client.outerTokens
    .check(tokens, `Cannot run bramble ${context.command.words.join(' ')}`)
    .catch((error: unknown) => {
      if (error instanceof OuterTokenError) context.output.message(INHERITED_TOKEN_HINT);
      throw error;
    });
}
