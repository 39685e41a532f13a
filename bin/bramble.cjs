#!/usr/bin/env node
// The `bramble` command that npm installs. It runs the sources in a checkout, and the bundle from deploy/build/npm.ts
// in a package.
'use strict';

const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');

const sources = join(__dirname, 'main.js');
if (existsSync(sources) && process.features.typescript) import(pathToFileURL(sources).href);
else require('./program/main.js');
