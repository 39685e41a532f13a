// The oldest browsers that run the console and the playground, as targets for esbuild.
//
// esbuild lowers syntax but adds no missing function, and the pages contain much of core. So these are the first
// versions with the functions of ES2026, which is the `lib` of tsconfig.json. Safari still lacks `Error.isError`, and
// has Temporal and `DisposableStack` only from 27.3, so code that a page runs must not call those.

export const BROWSERS = ['chrome147', 'firefox147', 'safari26.4'];
