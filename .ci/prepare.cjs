// npm's prepare script. After npm ci in a checkout it links the pinned Node. Before npm installs bramble from a git
// address or a folder, it also builds the package's files.
'use strict';

const { execFileSync } = require('node:child_process');
const { existsSync } = require('node:fs');
const path = require('node:path');

require('./link-node.cjs');

// npm tells a package that is being installed for another project where it comes from.
if (process.env.npm_package_resolved !== undefined) {
  const root = path.join(__dirname, '..');
  const pinned = path.join(root, 'node_modules', '.bin', 'node');
  // Where none is pinned, link-node.cjs has found this one recent enough. On Windows that path would be a script.
  const node = process.platform !== 'win32' && existsSync(pinned) ? pinned : process.execPath;
  execFileSync(node, [path.join(root, 'deploy', 'build', 'npm.ts')], { stdio: 'inherit' });
}
