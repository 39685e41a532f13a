/** Identifies the request that a response belongs to. */

import type { Remote } from '../../../transport/interface.ts';

/** The client's address, its request number, and the attempt that the response refers to. */
export interface Caller {
  readonly remote: Remote;
  readonly request: number;
  readonly attempt: number;
}
