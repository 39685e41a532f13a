#!/usr/bin/env node
// The `bramble` command that npm installs. It runs the sources in a checkout, and the bundle from deploy/build/npm.ts
// in a package.
'use strict';

const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');

const problem = require('../core/node-version.cjs')(process.versions);
const sources = join(__dirname, 'main.js');
if (problem !== null) {
  process.stderr.write(`${problem}\n`);
  process.exitCode = 78;
} else if (existsSync(sources)) import(pathToFileURL(sources).href);
else require('./program/main.js');
