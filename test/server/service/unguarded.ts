/** In place of a RequestGuard: an exception in a request fails the test. */
export const UNGUARDED = {
  run: (_caller: unknown, step: () => void): void => step(),
  failed: (_caller: unknown, error: unknown): never => {
    throw error;
  },
};
