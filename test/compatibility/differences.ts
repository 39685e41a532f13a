// Every expected difference between the previous release and today's build, with its kind and reason. Add one only if
// the compatibility promise allows it (docs/operations/upgrade.md). An entry covers only what differs, so the rest of
// that test is still compared.

/** Replaces all matches in the release's test files, also those of pytest. An edit that matches nothing is an error. */
type Edit = readonly [before: string | RegExp, after: string];

type Kind =
  /** A wrong result or an unsafe default was corrected. */
  | 'corrected'
  /** A name was removed, and the changelog gives the upgrade step. */
  | 'removed'
  /** A message for people was reworded. */
  | 'reworded'
  /** Something that was refused is now accepted. */
  | 'newly-accepted'
  /** The release's test examines internals, which the promise does not cover. */
  | 'internals'
  /** The release's test runs a still earlier release, or a cluster version that no longer serves. */
  | 'unsupported'
  /** The release's test has a race condition, which also makes it fail against that release. */
  | 'flaky';

interface Difference {
  readonly kind: Kind;
  readonly reason: string;
  readonly edits: readonly Edit[];
}

/** Skips the AVA tests whose title, as the source spells it, starts with `title`. */
export const skip = (title: string): Edit => [
  new RegExp(`\\btest(?:\\.serial)?\\((?=\\s*['"\`]${title.replace(/[^\w ]/g, '\\$&')})`, 'g'),
  'test.skip(',
];

export const DIFFERENCES: readonly Difference[] = [
  {
    kind: 'newly-accepted',
    reason: 'An append takes a time, which Python’s `WithTime` gives it in a transaction.',
    edits: [
      [
        'if kind not in (bramble.WithOptions, ',
        'if kind.__name__ != "WithTime" and kind not in (bramble.WithOptions, ',
      ],
      ['set(fields) for fields in described', 'set(fields) - {"time"} for fields in described'],
      ['assert parameters == {"self", *kind', 'assert parameters - {"time"} == {"self", *kind'],
    ],
  },
  {
    kind: 'unsupported',
    reason: 'This test starts a server below cluster version 6.',
    edits: [['[(5, 128), (6, 1024)]', '[(6, 1024)]']],
  },
  {
    kind: 'unsupported',
    reason: 'Python’s bulk writer no longer shortens its batches for cluster version 5.',
    edits: [['def test_a_shorter_batch_keeps', 'def skip_a_shorter_batch_keeps']],
  },
  {
    kind: 'corrected',
    reason: 'From cluster version 7 on, the id of a key’s event also names the cluster.',
    edits: [['/^id: (\\d+)$/gm', '/^id: (.+)$/gm']],
  },
  {
    kind: 'corrected',
    reason: 'A command with a stale inherited token no longer writes under another lock.',
    edits: [skip('append --lock of another lock does not use the token')],
  },
];
