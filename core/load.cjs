// Loads an entry of the library: from its sources in a checkout, and from lib in a package (pack.ts builds lib).
//
// This file also runs inside applications' bundles. One in ES module format has neither __dirname nor a `require` for
// Node's own modules.
'use strict';

const problem = require('./node-version.cjs')(process.versions);
if (problem !== null) throw new Error(problem);

const SOURCES = { index: './index.ts', rpc: './rpc.ts', testing: './testing/index.ts' };

// Only a checkout has that file. Jest, and a runtime that does not strip types, need lib even there.
const hasSources =
  typeof jest === 'undefined' &&
  typeof __dirname === 'string' &&
  Boolean(process.features.typescript) &&
  process.getBuiltinModule('node:fs').existsSync(`${__dirname}/tsconfig.pack.json`);

/** `entry` is a key of SOURCES. */
module.exports = (entry) =>
  hasSources
    ? process.getBuiltinModule('node:module').createRequire(__filename)(SOURCES[entry])
    : require('./lib/library.js')[entry];
