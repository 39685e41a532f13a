/** The claim with which a command has a service stopped, so that it can change the folder's save (control/maintenance.ts). */

import type { ClaimKind } from './claim.ts';
import { IDLE_POLL_MS } from './timeouts.ts';

export const MAINTENANCE: ClaimKind = {
  reason: 'maintenance',
  pollMs: IDLE_POLL_MS,
  notice: 'Stopping the service, because a command needs its folder.',
};
