// Loads an entry of the library: from its sources in a checkout, and from lib in a package (pack.ts builds lib).
'use strict';

const { existsSync } = require('node:fs');
const { join } = require('node:path');

// Only a checkout has pack.ts. A Node that cannot strip types needs lib even there.
const hasSources = existsSync(join(__dirname, 'pack.ts')) && Boolean(process.features.typescript);

/** `entry`: "index" or "rpc". */
module.exports = (entry) =>
  hasSources ? require(join(__dirname, `${entry}.ts`)) : require('./lib/library.js')[entry];
