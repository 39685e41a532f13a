// Builds the JavaScript that the npm package `bramble` ships, because Node does not run TypeScript under node_modules:
// the library in core/lib and the program in bin/program. npm runs this script before packing. A checkout does not use
// the output.

import { execFileSync } from 'node:child_process';
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { programCopyrightText } from './copyright.ts';
import { identityOfCheckout } from './identity.ts';
import { splitProgram } from './launcher.ts';
import { ROOT } from './places.ts';

execFileSync(process.execPath, [join(ROOT, 'core', 'pack.ts')], { stdio: ['ignore', 2, 2] });

const destination = join(ROOT, 'bin', 'program');
const staging = join(ROOT, 'bin', `program.${process.pid}.new`);
mkdirSync(staging);
writeFileSync(join(staging, 'package.json'), '{ "type": "commonjs" }\n');
writeFileSync(join(staging, 'COPYRIGHT'), programCopyrightText());
const { main, assets } = await splitProgram(identityOfCheckout(), {}, true);
for (const [name, content] of Object.entries({ ...assets, 'main.js': main }))
  writeFileSync(join(staging, name), content);
rmSync(destination, { recursive: true, force: true });
renameSync(staging, destination);
