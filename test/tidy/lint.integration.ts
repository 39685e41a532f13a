// The linter's configuration rejects what it is meant to reject.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { ROOT } from './source.ts';

const imports = (specifier: string): string => `export { a } from '${specifier}';`;

/** A file, its code, and the rule that it violates. */
const CASES: readonly (readonly [string, string, string | null])[] = [
  ['core/raft/allowed.ts', imports('../base/a.ts'), null],
  ['core/raft/upwards.ts', imports('../server/a.ts'), 'noRestrictedImports'],
  ['core/server/service/disk.ts', imports('../../storage/disk-storage.ts'), 'noRestrictedImports'],
  ['core/server/service/port.ts', imports('../../storage/interface.ts'), null],
  ['cli/outside.ts', imports('../sim/a.ts'), 'noRestrictedImports'],
  ['agent/command.ts', imports('../cli/a.ts'), 'noRestrictedImports'],
  ['web/units.ts', imports('../service-manager/units/a.ts'), 'noRestrictedImports'],
  ['core/node/package.ts', imports('zod'), 'noUndeclaredDependencies'],
  ['core/client/socket.ts', imports('node:dgram'), 'noNodejsModules'],
  ['web/tests.ts', imports('../test/support/a.ts'), 'noRestrictedImports'],
  ['gateway/internals.ts', imports('../core/client/client.ts'), 'noRestrictedImports'],
  ['gateway/http/upwards.ts', imports('../routes/a.ts'), 'noRestrictedImports'],
  ['examples/internals.ts', imports('#core/index.ts'), 'noRestrictedImports'],
  ['core/server/clock.ts', 'export const a = Date.now();', 'noJsRestrictedProperties'],
  ['agent/faults/clock.ts', 'export const a = Date.now();', 'noJsRestrictedProperties'],
  ['core/node/clock.ts', 'export const a = Date.now();', null],
  ['core/wire/timer.ts', 'export const a = setTimeout(() => {}, 1);', 'noRestrictedGlobals'],
  ['core/wire/await.ts', 'export const a = await 1;', 'plugin'],
  [
    'cli/rename.ts',
    "/** Purpose. */\n\nimport { renameSync } from 'node:fs'; renameSync('a', 'b');",
    'plugin',
  ],
  ['host/remove.ts', "import {\n  rm as drop,\n} from 'node:fs/promises'; await drop('a');", 'plugin'],
  ['gateway/write.ts', "import * as fs from 'node:fs';\n// Why.\nfs.writeFileSync('a', '');", 'plugin'],
  ['host/read.ts', "import { readlink } from 'node:fs/promises'; await readlink('a');", null],
  ['node-manager/enable.ts', "await runTool('systemctl', 'enable', 'a');", 'plugin'],
  ['node-manager/start.ts', "await runTool('systemctl', 'start', 'a');", null],
  ['agent/print.ts', 'console.log(1);', 'noConsole'],
  ['lab/first.ts', "import type { B } from './second.ts'; export type A = B[];", 'noImportCycles'],
  ['lab/second.ts', "import type { A } from './first.ts'; export type B = A[];", 'noImportCycles'],
  [
    'lab/long.ts',
    `export function a(b: () => void) {\n${'b();\n'.repeat(71)}}`,
    'noExcessiveLinesPerFunction',
  ],
];

test('lint: enforces the layers, determinism, durability, lengths and the absence of import cycles', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'bramble-test-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  for (const [path, code] of CASES) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), code);
  }
  for (const path of ['biome.jsonc', 'lint', 'package.json', 'core/package.json'])
    cpSync(join(ROOT, path), join(folder, path), { recursive: true });

  const biome = join(ROOT, 'node_modules', '.bin', 'biome');
  const flags = ['--vcs-enabled=false', '--reporter=github', '--max-diagnostics=none'];
  const { stdout } = spawnSync(biome, ['lint', ...flags], { cwd: folder, encoding: 'utf8' });
  for (const [path, , rule] of CASES) {
    const rules = stdout
      .split('\n')
      .flatMap((line) => (line.includes(`${path},`) ? /(\w+),file=/.exec(line)?.[1] : []));
    t.deepEqual(rules, rule === null ? [] : [rule], path);
  }
});
