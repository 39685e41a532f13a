// The kinds of test files. A file's suffix is its kind, and each kind belongs to one tier.

export type Tier = 'quick' | 'ci' | 'long';

export interface KindSettings {
  readonly tier: Tier;
  readonly needsRoot: boolean;
  /** How long ava waits for the next result of a file. */
  readonly timeout: string;
  /** Stands for the time of a file that the table of times lacks. */
  readonly seconds: number;
}

export const KINDS = {
  test: { tier: 'quick', needsRoot: false, timeout: '2m', seconds: 5 },
  integration: { tier: 'ci', needsRoot: false, timeout: '5m', seconds: 15 },
  system: { tier: 'ci', needsRoot: true, timeout: '10m', seconds: 30 },
  soak: { tier: 'long', needsRoot: false, timeout: '15m', seconds: 90 },
  // These run at the lowest priority, so they may get no processor for a long time.
  sim: { tier: 'long', needsRoot: false, timeout: '180m', seconds: 120 },
  'system-soak': { tier: 'long', needsRoot: true, timeout: '15m', seconds: 240 },
} as const satisfies Record<string, KindSettings>;

export type Kind = keyof typeof KINDS;

export const ALL_KINDS = Object.keys(KINDS) as Kind[];

/** Returns undefined for a file that is not a test. */
export function kindOf(path: string): Kind | undefined {
  return ALL_KINDS.find((kind) => path.endsWith(`.${kind}.ts`));
}

/** Expands a comma-separated list of tiers and kinds. */
export function kindsNamed(list: string): Kind[] {
  return list.split(',').flatMap((name) => {
    const kinds = ALL_KINDS.filter((kind) => kind === name || KINDS[kind].tier === name);
    if (kinds.length === 0) throw new Error(`"${name}" is neither a tier nor a kind of test`);
    return kinds;
  });
}
