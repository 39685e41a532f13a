#!/usr/bin/env node
// The `bramble` command that npm installs. It runs the sources in a checkout, and the bundle from deploy/build/npm.ts
// in a package.
'use strict';

const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');

const sources = join(__dirname, 'main.js');
const pinned = join(__dirname, '..', 'node_modules', '.bin', 'node');
if (!existsSync(sources)) require('./program/main.js');
else if (process.features.typescript) import(pathToFileURL(sources).href);
else if (existsSync(join(__dirname, 'program', 'main.js'))) require('./program/main.js');
else {
  const remedy = existsSync(pinned)
    ? `run ${join(pinned, '..', 'bramble')} instead`
    : 'run npm ci there first';
  process.stderr.write(`Cannot run bramble's checkout with Node ${process.versions.node}: ${remedy}\n`);
  process.exitCode = 78;
}
