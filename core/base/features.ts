/**
 * What the servers of earlier releases lack, and how a client finds out.
 *
 * Servers do not announce their features, and during an upgrade any release may lead. So a client sends the newer
 * request, and asks `lacksFeature` about a refusal. It validates its requests, so a server that calls one malformed does
 * not know it. test/compatibility/released-decoders.test.ts checks each row with the releases' own decoders.
 */

import { RefusedError } from './errors.ts';

/** The releases that added requests or fields, oldest first. */
export const FEATURE_RELEASES = ['0.1.0', '0.2.0', '0.9.0'] as const;

interface FeatureRow {
  /** The first release whose servers understand it. */
  readonly release: (typeof FEATURE_RELEASES)[number];
  /** Whether such a server also refuses it until the cluster version is raised. */
  readonly needsRaise: boolean;
}

export const FEATURES = {
  'fenced-key-writes': { release: '0.1.0', needsRaise: true },
  'holder-addresses': { release: '0.1.0', needsRaise: false },
  'pinned-backups': { release: '0.1.0', needsRaise: false },

  'client-names': { release: '0.2.0', needsRaise: false },
  'ephemeral-keys': { release: '0.2.0', needsRaise: true },
  'holder-details': { release: '0.2.0', needsRaise: false },
  'listed-retention': { release: '0.2.0', needsRaise: false },
  'log-identities': { release: '0.2.0', needsRaise: false },
  'raft-trace': { release: '0.2.0', needsRaise: false },

  'client-ids': { release: '0.9.0', needsRaise: true },
  'conditional-force-release': { release: '0.9.0', needsRaise: true },
  'key-lifetimes': { release: '0.9.0', needsRaise: false },
  'lease-actions': { release: '0.9.0', needsRaise: false },
  'pinned-listings': { release: '0.9.0', needsRaise: false },
  'renewal-groups': { release: '0.9.0', needsRaise: true },
} as const satisfies Readonly<Record<string, FeatureRow>>;

export type Feature = keyof typeof FEATURES;

/** Orders features by the release that added them. */
export const releaseIndexOf = (feature: Feature): number =>
  FEATURE_RELEASES.indexOf(FEATURES[feature].release);

/** Whether a request that uses `feature` was refused for lack of it. `failure` is an error or an exchange's outcome. */
export function lacksFeature(failure: unknown, feature: Feature): boolean {
  const { type, reason } = (failure ?? {}) as { readonly type?: unknown; readonly reason?: unknown };
  if (!(failure instanceof RefusedError) && type !== 'refused') return false;
  return reason === 'malformed' || (reason === 'version-too-low' && FEATURES[feature].needsRaise);
}
