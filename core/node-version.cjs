// Refuses a Node that is older than `engines` in package.json allows. npm only warns of that, and bramble would fail
// later with a missing function. Every entry requires this file first, so its syntax must suit any Node.
'use strict';

const OLDEST = { major: 26, minor: 15 };

/** Returns why bramble cannot run, or null if it can. `versions` is `process.versions`. */
module.exports = function nodeVersionProblem(versions) {
  // Bun and Deno report the version of a Node that they imitate.
  if (versions.bun !== undefined || versions.deno !== undefined) return null;
  const [major, minor] = versions.node.split('.').map(Number);
  if (major > OLDEST.major || (major === OLDEST.major && minor >= OLDEST.minor)) return null;
  return `Cannot run bramble on Node ${versions.node}: it needs Node ${OLDEST.major}.${OLDEST.minor} or later`;
};
