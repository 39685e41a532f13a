// Rewrites what esbuild and tsc emit for pack.ts.

/**
 * Makes a CommonJS bundle load Node's own modules without `require`. An application that is bundled as an
 * ES module has no `require`, and a second, ES module build of the library would duplicate its classes.
 */
export function withoutBuiltinRequires(bundle: string): string {
  return bundle.replace(/\brequire\(("node:[\w/]+")\)/g, 'globalThis.process.getBuiltinModule($1)');
}

/** Rewrites `./a.ts` imports in a declaration file to `./a.js`, which tsc does not do. */
export function fixDeclaration(text: string): string {
  const fixed = text.replace(/((?:\bfrom|\bimport)\s*\(?\s*)(['"])(\.[^'"]*)\.ts\2/g, '$1$2$3.js$2');
  // The default libs lack the disposal types, so a project with default settings needs this reference.
  const usesDisposal = /\b(?:Async)?Disposable\b|\bSymbol\.(?:asyncD|d)ispose\b/.test(fixed);
  return usesDisposal ? `/// <reference lib="esnext.disposable" />\n${fixed}` : fixed;
}
