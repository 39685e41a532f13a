// Every expected difference between the previous release and today's build, with its kind and reason. Add one only if
// the compatibility promise allows it (docs/operations/upgrade.md). An entry covers only what differs, so the rest of
// that test or example is still compared.

import type { StateName } from './states.ts';

/** Replaces all matches in the release's test files, also those of pytest. An edit that matches nothing is an error. */
type Edit = readonly [before: string | RegExp, after: string];

/** Allows the changes that match `change`, such as `exit: 5 -> none`, in the differential test. */
interface ChangedExamples {
  readonly states: readonly StateName[];
  readonly command: RegExp;
  /** Only if the release exits with this code. */
  readonly exit?: string;
  readonly change: RegExp;
}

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
  readonly edits?: readonly Edit[];
  readonly examples?: readonly ChangedExamples[];
}

/** Skips the AVA tests whose title, as the source spells it, starts with `title`. */
const skip = (title: string): Edit => [
  new RegExp(`\\btest(?:\\.serial)?\\((?=\\s*['"\`]${title.replace(/[^\w ]/g, '\\$&')})`, 'g'),
  'test.skip(',
];

export const DIFFERENCES: readonly Difference[] = [
  {
    kind: 'removed',
    reason: 'Input must be UTF-8. The upgrade converts stored files.',
    edits: [
      ["\\r\\n`, 'utf16le')", '\\r\\n`)'],
      [/(?<=entries\}\\n\}\\n`), 'latin1'/g, ''],
      ['line 2 is not valid UTF-8.*\\n.*line 3', 'line 3'],
      ["(path, 'latin1').includes(entries)", "(path, 'utf8').includes(entries)"],
    ],
  },
  {
    kind: 'corrected',
    reason: 'In a pipe, status names a problem on stderr, such as a slow response on a busy machine.',
    edits: [
      ["run(['status']), { code: 0, stderr: '' }", "run(['status', '--json']), { code: 0, stderr: '' }"],
    ],
  },
  {
    kind: 'internals',
    reason: 'These tests compare all fields of a record in JSON, which now also has its time.',
    edits: [
      ['t.deepEqual(JSON.parse(await tail.line(/"after"/))', 't.like(JSON.parse(await tail.line(/"after"/))'],
      ["t.deepEqual(JSON.parse(await text('/logs/shown'", "t.like(JSON.parse(await text('/logs/shown'"],
    ],
  },
  {
    kind: 'corrected',
    reason: 'consume list shows a stopped consumer as status does.',
    edits: [[/(?<= \+c \+\d \+\d \+)ok/g, 'not running']],
  },
  {
    kind: 'corrected',
    reason: 'The id of a record from Python’s read identifies the log.',
    edits: [
      [
        'client.read("jobs", 0, 1) == [bramble.Record("jobs", 0, b"one", "0")]',
        '[one[:3] for one in client.read("jobs", 0, 1)] == [("jobs", 0, b"one")]',
      ],
    ],
  },
  {
    kind: 'corrected',
    reason: 'doctor words and rates the problems as the dashboard does, for which a full table is a failure.',
    edits: [
      ['^warning.*the table of keys is full: ', '^wrong.*the table of keys is full.*'],
      ['is full: .* under the prefix', 'is full.* under the prefix'],
      ['n1 holds 192\\.0\\.2\\.53 without a standby', 'address 192\\.0\\.2\\.53: no standby'],
    ],
  },
  {
    kind: 'corrected',
    reason: 'folder restore exits with 6 if the service then does not start.',
    edits: [
      ['^Warning: "c" has not started', '^The files are restored, but "c" has not started'],
      [/(?<=with exit code 3\/m,\s+\);\s+t\.is\(code, )0/g, '6'],
    ],
  },
  {
    kind: 'corrected',
    reason:
      'A candidate without --folder does not take a lock whose service has a save. A plain lock still does.',
    edits: [["['elect', 'silent', '--ttl', '1h'", "['lock', 'silent', '--ttl', '1h'"]],
  },
  {
    kind: 'internals',
    reason: 'These tests run the command of 0.15.0 on today’s library, to which it always passes `certain`.',
    edits: [skip('kv ttl: prints the remaining time'), skip('kv touch: needs --ttl')],
  },
  {
    kind: 'unsupported',
    reason: 'These tests run programs from before 0.15.0.',
    edits: [
      skip('bramble.py of release f2b6ee89'),
      skip('a program for the client of f2b6ee89'),
      skip('Python accepts every maximum through a gateway of 0.11.0'),
      skip('with a server of 0.11.0'),
      skip(`release \${commit} and this one`),
      skip('a server of 0.'),
      skip('listings from a server of'),
      skip('a wrong probe is tried once'),
      ['...RELEASES.map((each) => each.commit), null', 'null'],
      [/^.*(?:\['elect', 'old'|old: \/earlier release\/).*$/gm, ''],
      [/server\.start\(\['elect', 'large', '--folder', two, '--', 'sleep'/g, 'return;\n$&'],
      // In the other tests, today's program takes the part of the earlier one.
      [/await release\('\w+'\)/g, '{ entry: undefined }'],
    ],
  },
  {
    kind: 'unsupported',
    reason: 'These tests start a server below cluster version 5.',
    edits: [
      skip('idempotencyKey: below cluster version 4'),
      skip('leases: below cluster version 4'),
      skip('below cluster version 5, up-to-token'),
    ],
  },
  {
    kind: 'internals',
    reason: 'These tests open a session with a request window, which no library of 0.15.0 requests.',
    edits: [
      [
        'await raw.openSession()',
        "(await raw.ask({ type: 'open-session', nonce: crypto.randomUUID().replaceAll('-', ''), profile: 'default' }, { wantsTable: true })).session",
      ],
      ["operation: { type: 'kv-put', key, value },", "slot: 0, operation: { type: 'kv-put', key, value },"],
      skip('8 reordered requests'),
      skip('9 mistimed requests'),
    ],
  },
  {
    kind: 'corrected',
    reason: 'With --results, an attempt fails while a background process has its stdout.',
    edits: [skip('late output is part of a result')],
  },
  {
    kind: 'corrected',
    reason: 'A resumed watch that may have missed deletions used to warn and continue, and now fails.',
    examples: [
      {
        states: ['healthy'],
        command: /^bramble kv watch app\/ --since 17/,
        exit: 'none',
        change: /^exit: none -> 4$|^output: .* -> nothing$/,
      },
    ],
    edits: [
      skip('the command and the library warn of a gap'),
      [/^.*t\.regex\(output, \/bare warned.*\n.*may have missed.*$/gm, ''],
      ['[(5, None, 1), (5, [], 0),', '[(5, [], 0),'],
    ],
  },
  {
    kind: 'corrected',
    reason: 'With --initial, kv watch retries a failed command, and says so.',
    edits: [['the change of "run\\/a"$/', 'the change of "run\\/a"; retrying/']],
  },
  {
    kind: 'removed',
    reason: 'These names and fallbacks served only programs and gateways from before 0.15.0.',
    edits: [
      ["['--legacy-requests']", '[]'],
      [", '--legacy-requests'", ''],
      skip('the prepare script leaves an importable'),
      [
        /def test_(?=each_module_can_be_imported|an_old_gateway_gets|a_write_in_doubt_passes_over_an_old)/g,
        'def skip_',
      ],
    ],
  },
  {
    kind: 'corrected',
    reason:
      'The gateway no longer searches bodies for fencing tokens. It refuses a body that it would ignore.',
    edits: [
      [/ {4}`(\{"fencing_?[Tt]oken".*|lock=deploy&token=\$\{token\})`,\n/g, ''],
      skip('an increment gets 409 with a stale token in its body'),
      skip('a body that means nothing to a route'),
      skip('an increment counts a webhook'),
      skip('a lease and a deletion check a plain token'),
    ],
  },
  {
    kind: 'corrected',
    reason: 'A renewed API token keeps its rights and prefixes, and the command prints them.',
    edits: [
      ["t.is(await create('team1', 'team1/'), '')", "t.notRegex(await create('team1', 'team1/'), /Warning/)"],
    ],
  },
  {
    kind: 'corrected',
    reason: 'A change of retention keeps the limit that it omits, unless it says to clear it.',
    edits: [
      [
        "['log', 'keep', 'readings', '--keep-days', '1']",
        "['log', 'keep', 'readings', '--keep-days', '1', '--clear']",
      ],
      [/\['log', 'keep', '(readings|none)'\]/g, "['log', 'keep', '$1', '--clear']"],
      ["put(owner, '?keep-bytes=1000')", "put(owner, '?keep-bytes=1000&keep-all')"],
      ['"bytes":5000\\}', '"bytes":5000,"ageMs":2592000000\\}'],
      // The test also runs with the release's own package, which lacks `clear`.
      [
        'client.set_retention(name)',
        'from inspect import signature; client.set_retention(name, **{"clear": True} if "clear" in signature(client.set_retention).parameters else {})',
      ],
      ['(2, 3, 5_000_000, None)', '(2, 3, 5_000_000, 3600)'],
    ],
  },
  {
    kind: 'newly-accepted',
    reason: 'These tests list every option of a write, and put and cas can now keep the lifetime of a key.',
    edits: [[/def test_(?=the_writes_are_those_of_the_openapi|each_write_is_exported)/g, 'def skip_']],
  },
  {
    kind: 'newly-accepted',
    reason: 'The deletion of a log checks a fencing token, instead of refusing the header.',
    edits: [
      [
        "[400, /Bramble-Token/, 'DELETE', '/logs/kept'",
        "[409, /no longer the holder/, 'DELETE', '/logs/kept'",
      ],
    ],
  },
];
