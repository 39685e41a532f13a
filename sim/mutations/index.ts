// All planted mistakes. If the simulator misses one, the simulator has a gap.
//
// These mistakes are not planted, because no client could see them:
// - The leader answers a renewal before it has applied an entry of its own term. Both the server and Raft prevent that.
// - A sender ships the tail of a snapshot's records without comparing the chain value. The files hold only committed
//   records, so the values differ only after damage.
// - A follower installs a snapshot whose entries came in the same turn. Both the receiver and Snapshots prevent that.
// - A voter does not put off its own election. The request that brought the new term has already put it off.
// - The leader counts a member as heard when the answer arrives, not when the question left. It only steps down a little
//   later: reads and renewals wait for a round of their own.
// - An endpoint delivers a large message twice. Senders repeat messages anyway, so every receiver copes with that.
// - Election timeouts are not random. The network's delays break every tie within the published bound.
//
// Two mistakes take the simulator thousands of seeds, so tests in test/server/service stage them:
// - A paused leader calls a session or a grant over that began during its pause (client-service.test.ts).
// - A queue loses its order after the leader stood still (lease-keeper.test.ts).

import { API } from './api.ts';
import { CLIENTS } from './clients.ts';
import { DISKS } from './disks.ts';
import { ELECTIONS } from './elections.ts';
import { LEASES } from './leases.ts';
import { LOGS } from './logs.ts';
import { MEMBERS } from './members.ts';
import type { Mistake } from './mutation.ts';
import { REPLICATION } from './replication.ts';
import { STATE_MACHINE } from './state-machine.ts';

export type { Mistake };

export const MISTAKES: readonly Mistake[] = [
  ...DISKS,
  ...ELECTIONS,
  ...REPLICATION,
  ...MEMBERS,
  ...LEASES,
  ...LOGS,
  ...CLIENTS,
  ...STATE_MACHINE,
  ...API,
];
