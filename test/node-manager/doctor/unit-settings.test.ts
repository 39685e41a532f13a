// The units' environment files: how systemd reads them, and the lines that `doctor` reports.

import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { COMMANDS } from '#cli/table.ts';
import {
  formatAssignment,
  parseEnvironmentFile,
  replaceAssignments,
} from '#host/installation/environment-file.ts';
import { NodeConfig } from '#host/installation/node-config.ts';
import { checkUnitSettings } from '#node-manager/doctor/unit-settings.ts';
import { temporaryFolder } from '../../support/processes.ts';

const VIP = 'vip/10.0.0.53.env';
const FAILOVER = 'failover/web.env';
const WORK = 'work/render.env';

function warnings(t: ExecutionContext, name: string, content: string | Buffer): string {
  const folder = temporaryFolder(t);
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), content);
  return checkUnitSettings(new NodeConfig(folder), COMMANDS)
    .flatMap(({ state, text, remedy }) => (state === 'ok' ? [] : `${text}; ${remedy}`))
    .join('\n');
}

test('values are read as systemd reads them, and a written one reads back unchanged', (t) => {
  const values = (text: string) => parseEnvironmentFile(text).map(({ value }) => value);
  t.deepEqual(values(`# a=1\n; b\n A = x\\y 'z' # c \r\nB='a\\\nb'"'"c\nC=a\\\nb`), [
    "xy 'z' # c",
    "a\\\nb'c",
    'ab',
  ]);
  for (const value of ['a b', ' a ', `"$x" \\ 'y' \`z\``, 'a\nB=c', '#', 'é'])
    t.deepEqual(values(formatAssignment('A', value)), [value]);
});

test('doctor names each line without effect, and never its value', (t) => {
  for (const [name, content, cause] of [
    [VIP, '\nexport BRAMBLE_CHECK=secret', /^line 2 .*export/],
    [VIP, '\uFEFFBRAMBLE_CHECK=secret', /byte order mark/],
    [VIP, Buffer.from('\uFEFFBRAMBLE_CHECK=secret', 'utf16le'), /not UTF-8/],
    [VIP, 'BRAMBLE_CHEK=secret', /write BRAMBLE_CHECK /],
    [VIP, 'BRAMBEL_CHECK=secret', /write BRAMBLE_CHECK /],
    [VIP, 'bramble_check=secret', /write BRAMBLE_CHECK /],
    [VIP, 'CHECK=secret', /write BRAMBLE_CHECK /],
    [VIP, 'BRAMBLE_COMMAND=secret', /write VIP_COMMAND /],
    [VIP, 'BRAMBLE_CHECK: secret', /NAME=VALUE/],
    [VIP, 'BRAMBLE_CHECK=secret\nBRAMBLE_CHECK=true', /line 2 sets BRAMBLE_CHECK again/],
    [VIP, 'BRAMBLE_CHECK="secret\nBRAMBLE_TTL=5s', /unclosed quote/],
    [VIP, 'BRAMBLE_CHECK=', /is empty/],
    [VIP, 'BRAMBLE_LAST_RESORT=1', /needs BRAMBLE_CHECK/],
    ['vip/10.0.0.53.conf', 'BRAMBLE_CHECK=secret', /no unit reads/],
    [FAILOVER, 'BRAMBLE_TTL=5s', /set FAILOVER_TTL instead/],
    [FAILOVER, 'FAILOVER_COMMAND=a\nBRAMBLE_LAST_RESORT=1', /does not read BRAMBLE_LAST_RESORT/],
    [WORK, 'BRAMBLE_TTL=5s', /set WORK_TTL instead/],
    [WORK, 'WORK_COMMAND=a\nBRAMBLE_LOG=secret', /write WORK_LOG /],
    [WORK, 'WORK_COMMAND=a\nWORK_FLAG=secret', /write WORK_FLAGS /],
    [WORK, 'WORK_COMMAND=a\nBRAMBLE_RESULTS=secret', /does not read BRAMBLE_RESULTS/],
    [WORK, 'WORK_COMMAND=secret', /does not set WORK_LOG/],
    [WORK, 'WORK_LOG=secret', /does not set WORK_COMMAND/],
    [WORK, 'WORK_COMMAND=a\nWORK_LOG=secret # the jobs', /line 2 .* comment, which becomes part of WORK_LOG/],
    [FAILOVER, 'FAILOVER_COMMAND="secret"\t# web', /ends with a comment/],
    [WORK, 'WORK_COMMAND=a\nWORK_CONCURRENCY=4', /write BRAMBLE_CONCURRENCY /],
    [WORK, 'WORK_COMMAND=a\nWORK_RESULTS=secret', /does not read WORK_RESULTS/],
    ['agent.env', 'export BRAMBLE_GATEWAY=secret', /export/],
  ] as const) {
    const text = warnings(t, name, content);
    t.regex(text, cause);
    t.notRegex(text, /secret/);
  }
});

test('doctor accepts comments, Windows line ends, and variables for the command or the check', (t) => {
  for (const [name, content] of [
    [VIP, '\uFEFF# DNS\r\n\r\nBRAMBLE_CHECK=pg_isready\r\nPGHOST=localhost\r\nBRAMBLE_SERVERS=pi1\r\n'],
    [VIP, 'TIMEOUT=1\nBRAMBLE_CHECK=host -W $TIMEOUT localhost'],
    [FAILOVER, 'FAILOVER_COMMAND=a\nFAILOVER_TTL=5s\nBRAMBLE_PREFER=pi1\nINTERFACE=eth0\nBRAMBLE_STALE=1'],
    [WORK, 'WORK_LOG=a\nWORK_COMMAND=b\nWORK_FLAGS=--results c\nBRAMBLE_CONCURRENCY=4\nOUTPUT=d'],
    [WORK, 'WORK_LOG=a\nWORK_COMMAND=b "c #d" e#f'],
    ['client.env', 'BRAMBLE_CONFIG=/etc/bramble/client.json\nBRAMBLE_CLIENT_NAME=pi1'],
  ] as const)
    t.is(warnings(t, name, content), '');
});

test('replaceAssignments: systemd reads the new lines, whatever the owner has left open', (t) => {
  const line = 'BRAMBLE_CHECK="dig a"';
  for (const [previous, expected] of [
    ['A=1\nBRAMBLE_CHECK=old\n', `A=1\n${line}\n`],
    ['A="1\nB=2\n', `${line}\nA="1\nB=2\n`],
    ["A='1\nBRAMBLE_CHECK=absorbed\n", `${line}\nA='1\n`],
    ['BRAMBLE_CHECK="old\nB=2\n', `B=2\n${line}\n`],
    ['A=1\\', `${line}\nA=1\\\n`],
    ['A="two\nlines"\n', `A="two\nlines"\n${line}\n`],
  ] as const) {
    const { text } = replaceAssignments(previous, ['BRAMBLE_CHECK'], [line]);
    t.is(text, expected);
    t.is(parseEnvironmentFile(text).find(({ name }) => name === 'BRAMBLE_CHECK')?.value, 'dig a');
    t.is(replaceAssignments(text, ['BRAMBLE_CHECK'], [line]).text, text);
  }
});
