// npm's prepare script. After npm ci in a checkout, it adds the `bramble` command to node_modules/.bin.
// Before npm installs bramble from a git address or a folder, it also builds the package's files.
//
// npm has already linked `node` there to the pinned Node, if one of the optional packages suits this machine. Otherwise
// this script runs on the machine's own Node, which may be too old.
'use strict';

const { execFileSync } = require('node:child_process');
const fs = require('node:fs');
const path = require('node:path');

const root = path.join(__dirname, '..');
const bin = path.join(root, 'node_modules', '.bin');

// Under cron or sudo, the PATH has another Node or none. So bash replaces itself with the pinned Node, which runs the
// same file as JavaScript. Unlike dash, bash keeps variables whose names are not identifiers. It would drop `_`, by
// which bramble detects nohup.
const LAUNCHER = `#!/bin/bash -p
':' // "$_"; exec /usr/bin/env _="$_" "$(file=$(command -p readlink -f "$0"); echo "\${file%/*}")/node" "$0" "$@"
require('../../bin/bramble.cjs');
`;

/** npm links only the commands of dependencies. */
function addCommand() {
  const command = path.join(bin, 'bramble');
  // The command is renamed into place, so that a concurrent script always finds one.
  const temporary = `${command}.${process.pid}`;
  fs.rmSync(temporary, { force: true });
  // env would take a path with "=" for a variable.
  if (fs.existsSync(path.join(bin, 'node')) && fs.existsSync('/bin/bash') && !root.includes('='))
    fs.writeFileSync(temporary, LAUNCHER, { mode: 0o755 });
  else fs.symlinkSync(path.join('..', '..', 'bin', 'bramble.cjs'), temporary);
  fs.renameSync(temporary, command);
}

const problem = require('../core/node-version.cjs')(process.versions);
if (problem !== null) {
  console.error(problem);
  process.exit(1);
}

if (fs.existsSync(bin)) {
  // The npm scripts begin with `exec`, so that signals reach the program and not a shell. The Windows shell has no such
  // command, so it gets a substitute.
  if (process.platform === 'win32') fs.writeFileSync(path.join(bin, 'exec.cmd'), '@%*\r\n');
  else addCommand();
}

// npm sets this variable when it installs the package as a dependency.
if (process.env.npm_package_resolved !== undefined)
  execFileSync(process.execPath, [path.join(root, 'deploy', 'build', 'npm.ts')], { stdio: 'inherit' });
