#!/usr/bin/env node
// The command `bramble` that npm installs. In a checkout it runs the sources. In a package it runs the one file that
// deploy/build/npm.ts has built.
'use strict';

const { existsSync } = require('node:fs');
const { join } = require('node:path');
const { pathToFileURL } = require('node:url');

const sources = join(__dirname, 'main.js');
if (existsSync(sources) && process.features.typescript) import(pathToFileURL(sources).href);
else require('./program/main.js');
