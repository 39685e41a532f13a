// Loads the subpath entry points (`bramble/cli` and others): from their sources in a checkout, and from their bundle in
// a package.
'use strict';

const { existsSync } = require('node:fs');
const { join } = require('node:path');

const sources = join(__dirname, 'sources.ts');
module.exports =
  existsSync(sources) && process.features.typescript ? require(sources) : require('../program/entries.js');
