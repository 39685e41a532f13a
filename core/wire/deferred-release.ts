/**
 * What a request says about early releases (PROTOCOL.md). A session with a table of open requests has no other use for
 * `answeredBelow`, so that number says it. A server that knows no early releases ignores it.
 *
 *   0          this is a release, and the client repeats it until it is answered for good
 *   1          nothing
 *   term + 1   only the leader of that term may begin this request
 */

export const WILL_REPEAT = 0;
export const NOTHING_SAID = 1;

export const onlyInTerm = (term: number): number => term + 1;

/** Whether the leader of `term` may begin a request that came with this number. */
export const mayBeginIn = (term: number, said: number): boolean =>
  said <= NOTHING_SAID || said === onlyInTerm(term);
