// Every expected difference between a release and today's build, with its kind and reason. Add one only if the
// compatibility promise allows it (docs/operations/upgrade.md). An entry covers only what differs, so the rest of that
// test or example is still compared.

import type { ReleaseCommit } from '#sim/release-list.ts';
import type { StateName } from './states.ts';

/** Replaces all matches in the release's test files. An edit that matches nothing is an error. */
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
  /** A wrong result was corrected. */
  | { readonly kind: 'corrected' }
  /** A message for people was reworded. */
  | { readonly kind: 'reworded' }
  /** Something that was refused is now accepted. */
  | { readonly kind: 'newly-accepted' }
  /** The release's test examines internals, which the promise does not cover. */
  | { readonly kind: 'internals' }
  /** The release's test has a race condition, which also makes it fail against that release. */
  | { readonly kind: 'flaky' }
  /** Two releases contradict each other. The upgrade steps name `option`, which gives the older behaviour. */
  | { readonly kind: 'releases-contradict'; readonly option: string };

type Difference = Kind & {
  readonly reason: string;
  readonly releases: readonly ReleaseCommit[];
  readonly edits?: readonly Edit[];
  readonly examples?: readonly ChangedExamples[];
};

const BEFORE_0_9 = ['a7961ef', 'f2b6ee89'] as const;
const REWORDED = 'A message for people was reworded. Its exit code, status and reason are unchanged.';
const REGEX_LITERAL = /\/(?:\\.|\[[^\]]*\]|[^/\n])+\/[a-z]*/.source;

export const DIFFERENCES: readonly Difference[] = [
  {
    kind: 'reworded',
    reason:
      'Release 0.9.0 reworded most error messages, so any message passes here. Its own tests check the wording.',
    releases: BEFORE_0_9,
    edits: [
      [
        new RegExp(
          `(t\\.regex\\([^;\\n]*?\\s*[^;\\n]*?(?:stderr|message|detail)[^,;]*,\\s*)${REGEX_LITERAL}`,
          'g',
        ),
        '$1/./',
      ],
      [new RegExp(`message: ${REGEX_LITERAL}`, 'g'), 'message: /./'],
    ],
  },
  {
    kind: 'reworded',
    reason: REWORDED,
    releases: BEFORE_0_9,
    edits: [
      [/\(token (\$\{second\.token\}) is/g, '(the current token is $1'],
      ['No fault is in force.', 'No active faults.'],
      [/(\$\{id\}) is over\./g, 'Cleared $1.'],
      ['/ends too early/', '/is truncated/'],
      ['/no backup of bramble/', '/not a bramble backup/'],
      ['/no key "absent"/', '/Key "absent" not found/'],
      ['/There is no key', '/No encryption key'],
      ['have happened.*still trying$/', '.*retrying$/i'],
      [/nothing was begun\\\. \.\*.*till trying\$\/i?/g, 'the request was not executed.*retrying/i'],
      ['is no lab’s; name another', 'does not belong to a lab; choose another'],
      ['/and waits for it/', '/which an enclosing bramble lock holds/'],
    ],
  },
  {
    kind: 'reworded',
    reason: REWORDED,
    releases: ['a7961ef'],
    edits: [
      ['nobody is reached at port 0', 'no program can be reached at port 0'],
      ['start bramble server --node', 'bramble server --node'],
      ['/printable ASCII/', '/1 to 128 characters/'],
    ],
  },
  {
    kind: 'reworded',
    reason: REWORDED,
    releases: ['f2b6ee89'],
    edits: [
      ['writes stood still for', 'writes stalled for'],
      ['sh ended with 3, for the', 'sh exited with 3 while handling the'],
      ['Lock "suspended" would be lost if this stood still', 'suspending would lose lock "suspended"'],
      ['number 2 fails: it has another revision', 'operation 2 failed: the key has a different revision'],
      [/\/number (\d): [^/]*\//g, '/operation $1: /'],
      ['the writes are no list', 'writes is not an array'],
    ],
  },
  {
    kind: 'corrected',
    reason: 'An empty record is still refused as bad-size, but with 400, since 413 means "too large".',
    releases: ['f2b6ee89'],
    edits: [["[413, 'bad-size'", "[400, 'bad-size'"]],
  },
  {
    kind: 'corrected',
    reason:
      'A stream with `last` may begin with an id without data. Without it, a reader that reconnected early lost records.',
    releases: ['f2b6ee89'],
    edits: [['/^id: (\\S+)$/m.exec(text)', '/^id: (\\S+)\\ndata/m.exec(text)']],
  },
  {
    kind: 'corrected',
    reason:
      'A restore renumbers revisions and drops their history, because it used to issue revisions twice. A watch then reports the deletion of the keys that it names.',
    releases: ['f2b6ee89'],
    edits: [
      [
        '{ since: 0 })) if (values.push(value) === 2)',
        "{ since: 1, keys: ['bound'] })) if (values.push(value))",
      ],
      ["['', null], 'who watches", "[null], 'who watches"],
    ],
  },
  {
    kind: 'corrected',
    reason:
      'An ended fault left the metrics after two scrapes, so that one scraper could hide it from another.',
    releases: [...BEFORE_0_9, 'c07638f2'],
    edits: [
      ["t.regex((await values())?.[0] ?? '', / 0$/)", "t.notRegex((await values())?.[0] ?? '', / 1$/)"],
      ["t.is(await values(), null, 'after two scrapes it is forgotten');", ''],
    ],
  },
  {
    kind: 'corrected',
    reason:
      'consume recorded a record as done although SIGTERM had interrupted its command. It is now redelivered.',
    releases: ['c07638f2'],
    edits: [['b +c +1 +1 +ok', 'b +c +0 +2 +ok']],
  },
  {
    kind: 'flaky',
    reason:
      'On a slow disk, this test took a retransmission of the holder’s acquire for one of the waiter’s.',
    releases: [...BEFORE_0_9, 'c07638f2', 'ba92ad20', '3d35284f', 'b2578a75', '588afec6'],
    edits: [
      [
        'const before = scene.relay.passed.up;',
        "const repeatedBefore = await scene.counter('repeated.pending'); $&",
      ],
      [">= 1, 'an ACK'", "> repeatedBefore, 'an ACK'"],
    ],
  },
  {
    kind: 'internals',
    reason: 'This test imports a private module of the Python package.',
    releases: ['c07638f2', 'ba92ad20', '3d35284f', 'b2578a75', '588afec6', '15d88021'],
    // Skipped, since the promise covers only public names.
    edits: [[/test\((\s*'Python and TypeScript compute)/g, 'test.skip($1']],
  },
  {
    kind: 'internals',
    reason: 'This test calls an internal function that recognizes only the error class of its own release.',
    releases: ['b2578a75', '588afec6', '15d88021'],
    edits: [['isTableFull(error)', "['too-many-keys', 'values-full'].includes(error.reason)"]],
  },
  {
    kind: 'internals',
    reason: 'The release’s internal rename rewords only the error class of its own release.',
    releases: ['588afec6', '15d88021'],
    edits: [['{ message: /"old" has a holder/ }', '{ message: /"old": timed out waiting/ }']],
  },
  {
    kind: 'corrected',
    reason:
      'Jobs that lost their worker together have their last attempts apart, so that one cannot get the other parked.',
    releases: ['b2578a75'],
    edits: [
      ["pids().length === 2, 'both jobs run'", "pids().length === 3 - attempt, 'the jobs run'"],
      ['\\n){2}$`', '\\n)+$$`'],
      ['/^Job 0 of "b" is parked', '/^Job [01] of "b" is parked'],
      ["[{ cause: 'lost' }, { cause: 'lost' }]", "[{ cause: 'lost' }, undefined]"],
    ],
  },
  {
    kind: 'releases-contradict',
    option: '--end-if-suspended',
    reason:
      'Since f2b6ee89, the job of a stopped wrapper keeps its lock until another client wants it. Both behaviours are released, and in neither does the job outlive its lock.',
    releases: ['a7961ef'],
    edits: [["['lock', 'stopped', '--'", "['lock', 'stopped', '--end-if-suspended', '--'"]],
  },
  {
    kind: 'internals',
    reason:
      'This test stops the internal watcher process, and expects the grant to be printed meanwhile. Since f2b6ee89, that needs the watcher.',
    releases: ['a7961ef'],
    // Skipped, since the watcher now acquires the lock. The tests of f2b6ee89 cover its death before the job starts.
    edits: [[/test\.serial\((\s*'the watcher killed as it is to start CMD)/g, 'test.serial.skip($1']],
  },
  {
    kind: 'newly-accepted',
    reason: 'connect() without options used to be refused, and now reads the environment.',
    releases: BEFORE_0_9,
    edits: [['[undefined as never, /the options are undefined', '[null as never, /the options are null']],
  },
  {
    kind: 'newly-accepted',
    reason: 'Keys in UTF-8 and values above 2 KiB used to be refused, and are now accepted.',
    releases: ['a7961ef'],
    edits: [
      ["['schlüssel', 'v', 'bad-key'],", ''],
      ['repeat(VALUE_BYTES_MAX + 1)', 'repeat(65_537)'],
      ['repeat(2_049)', 'repeat(65_537)'],
      ['repeat(VALUE_BYTES_MAX / 2)}v', 'repeat(32_768)}v'],
    ],
  },
  {
    kind: 'internals',
    reason:
      'These tests call an internal function of their own release, so they say nothing about today’s build.',
    releases: [...BEFORE_0_9, 'c07638f2', 'ba92ad20', '3d35284f', 'b2578a75', '588afec6', '15d88021'],
    // Skipped, since they would test the release against itself.
    edits: [[/test\((\s*'(?:copyLogs|serviceManager):)/g, 'test.skip($1']],
  },
  {
    kind: 'releases-contradict',
    option: '--timeout',
    reason:
      'Since 0.10.0, a long-running command or call waits for a cluster that is unreachable at its start.',
    releases: ['c07638f2'],
    examples: [
      {
        states: ['unreachable'],
        command: /^bramble (once|elect|service register|kv watch|tail|consume(?!.*--no-follow)) /,
        change: /^exit: 5 -> none$/,
      },
      { states: ['unreachable', 'saved'], command: /^(node|python3) /, change: /^exit: 1 -> none$/ },
    ],
  },
  {
    kind: 'newly-accepted',
    reason: 'A client command without an encryption key used to be refused, and now uses the saved settings.',
    releases: ['c07638f2'],
    examples: [
      { states: ['saved'], command: /bramble /, exit: '78', change: /./ },
      { states: ['saved'], command: /bramble doctor$/, exit: '1', change: /./ },
    ],
  },
  {
    kind: 'releases-contradict',
    option: '--wait',
    reason: 'A batch consumer of 0.10.0 waited for its cluster for ever, so that cron piled up processes.',
    releases: ['ba92ad20'],
    examples: [
      { states: ['unreachable'], command: /^bramble consume .*--no-follow/, change: /^exit: none -> 5$/ },
      {
        states: ['unreachable'],
        command: /^(node|python3) count\./,
        change: /^(exit: none -> 1|stderr: empty -> not empty)$/,
      },
    ],
  },
  {
    kind: 'releases-contradict',
    option: '--saved-cluster',
    reason: 'In 0.10.0, chaos without flags targeted the saved cluster instead of starting a lab.',
    releases: ['ba92ad20'],
    examples: [{ states: ['saved'], command: /^bramble chaos (?!.*--(list|dir|servers))/, change: /./ }],
  },
  {
    kind: 'newly-accepted',
    reason:
      'A leader and a service instance continue on a full table, and publish their key when there is room.',
    releases: ['3d35284f'],
    edits: [
      [/ *\['service "web"', 'service register web pi1:80 -- true'.*\n/g, ''],
      [/await t\.throwsAsync\((client\.elections\.campaign\('boss', 'pi1'\)), \{[^}]*\}\)/g, 'await $1'],
    ],
  },
  {
    kind: 'reworded',
    reason: REWORDED,
    releases: ['3d35284f'],
    examples: [{ states: ['saved'], command: /^bramble doctor /, change: /^output: \.remedy=/ }],
  },
  {
    kind: 'corrected',
    reason:
      'In scripts, lock and once warned of docker, podman and systemctl on every call, and cron mailed that.',
    releases: ['b2578a75'],
    edits: [["['lock', 'podman']", "['elect', 'podman']"]],
  },
  {
    kind: 'corrected',
    reason: 'A watch that may have missed deletions used to say nothing, and now warns.',
    releases: ['3d35284f'],
    examples: [
      {
        states: ['healthy', 'saved'],
        command: /^bramble kv watch .*--since/,
        change: /^stderr: empty -> not empty$/,
      },
    ],
  },
  {
    kind: 'corrected',
    reason: 'A service whose last start has failed on every standby was ok, and is now degraded.',
    releases: ['15d88021'],
    edits: [
      [
        '/"state":"ok".*last start on pi2 failed, so test it with bramble move/',
        '/"degraded".*on every standby/',
      ],
    ],
  },
  {
    kind: 'corrected',
    reason:
      'A failing probe moved a service whose saves failed, which lost its changes. It now restarts in place.',
    releases: ['15d88021'],
  },
  {
    kind: 'corrected',
    reason: 'A unit that exited with 0 in order to be restarted counted as crashing.',
    releases: ['15d88021'],
  },
];
