// Loads the subpath entry points (`bramble/cli` and others): from their sources in a checkout, and from their bundle in
// a package. Like core/load.cjs, it also works inside an application's bundle.
'use strict';

const hasSources =
  typeof __dirname === 'string' &&
  Boolean(process.features.typescript) &&
  process.getBuiltinModule('node:fs').existsSync(`${__dirname}/sources.ts`);

module.exports = hasSources
  ? process.getBuiltinModule('node:module').createRequire(__filename)('./sources.ts')
  : require('../program/entries.js');
