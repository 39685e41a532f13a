/** Tells which of two clusters has replaced the other, when their servers meet after a restore. */

/** A restore starts the fencing tokens at its time in microseconds. Only a restored cluster has tokens this high. */
const RESTORED_TOKEN_MIN = 1e15;

/** A server of a different cluster than the one that is shown. */
export interface OtherServer {
  /** The server's name. */
  readonly node: string;
  /** The server's IP address and port. */
  readonly address: string;
  /**
   * `outdated`: it belongs to the cluster that a restore has replaced. `restored`: its cluster has replaced the one that
   * is shown. `unknown`: nothing shows that one cluster has replaced the other.
   */
  readonly relation: 'outdated' | 'restored' | 'unknown';
}

export interface ClusterTraits {
  readonly tokensIssued: number;
  readonly members: readonly { readonly address: string }[];
}

interface Status extends Pick<ClusterTraits, 'members'> {
  readonly metrics: readonly { readonly name: string; readonly value: number }[];
}

export const traitsOf = ({ members, metrics }: Status): ClusterTraits => ({
  members,
  tokensIssued: metrics.find(({ name }) => name === 'tokens_issued')?.value ?? 0,
});

/** What `other` is to `own`. A common address shows that the two are not simply separate clusters. */
export function relationOf(other: ClusterTraits, own: ClusterTraits): OtherServer['relation'] {
  const isRelated = other.members.some(({ address }) => own.members.some((each) => each.address === address));
  if (!isRelated || Math.max(own.tokensIssued, other.tokensIssued) < RESTORED_TOKEN_MIN) return 'unknown';
  return own.tokensIssued > other.tokensIssued ? 'outdated' : 'restored';
}
