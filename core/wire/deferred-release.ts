/**
 * The deferred-release hint in a request (docs/internals/protocol.md). It is carried in `answeredBelow`, which a
 * session with a table of open requests does not otherwise use. Servers without deferred release ignore it.
 *
 *   0          this is a release, and the client will retry it until it has a final response
 *   1          no hint
 *   term + 1   only the leader of that term may start this request
 */

export const WILL_RETRY = 0;
export const NO_HINT = 1;

export const onlyInTerm = (term: number): number => term + 1;

/** Whether the leader of `term` may start a request that carries this hint. */
export const mayStartInTerm = (term: number, hint: number): boolean =>
  hint <= NO_HINT || hint === onlyInTerm(term);
