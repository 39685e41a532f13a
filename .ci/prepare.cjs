// npm's prepare script. After npm ci in a checkout it links the pinned Node.
// Before npm installs bramble from a git address or a folder, it also builds the package's files.
'use strict';

const { execFileSync } = require('node:child_process');
const { existsSync } = require('node:fs');
const path = require('node:path');

require('./link-node.cjs');

const root = path.join(__dirname, '..');
const pinned = path.join(root, 'node_modules', '.bin', 'node');
// Without a pinned Node, link-node.cjs has checked that this one is recent enough. On Windows the link is a script.
const node = process.platform !== 'win32' && existsSync(pinned) ? pinned : process.execPath;
// npm sets this variable when it installs the package as a dependency.
if (process.env.npm_package_resolved !== undefined)
  execFileSync(node, [path.join(root, 'deploy', 'build', 'npm.ts')], { stdio: 'inherit' });
