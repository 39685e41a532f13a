// All mutations (injected bugs). A mutation that the simulator does not detect reveals a gap in the simulator.
//
// These mutations are omitted because no client could observe them:
// - The leader confirms a renewal before it has applied an entry of its own term. Both the server and Raft prevent that.
// - A sender transfers the tail of a snapshot's records without comparing the checksum chain. The files hold only
//   committed records, so the checksums differ only after corruption.
// - A follower installs a snapshot whose entries arrived in the same event loop turn. Both the receiver and Snapshots
//   prevent that.
// - A voter does not reset its election timer. The request that carried the new term has already reset it.
// - The leader dates its contact with a member from the response instead of the request. It only steps down slightly
//   later, because reads and renewals wait for their own heartbeat round.
// - An endpoint delivers a large message twice. Senders retransmit anyway, so every receiver tolerates duplicates.
// - Election timeouts are not randomized. Network jitter breaks every tie within the published bound.
//
// Two mutations would take thousands of seeds, so dedicated tests in test/server/service cover them:
// - A paused leader reports a session or grant as ended that started during its pause (client-service.test.ts).
// - A lock queue loses its order after the leader stalls (lease-keeper.test.ts).

import { API } from './api.ts';
import { CLIENTS } from './clients.ts';
import { DISKS } from './disks.ts';
import { ELECTIONS } from './elections.ts';
import { LEASES } from './leases.ts';
import { LIVENESS } from './liveness.ts';
import { LOGS } from './logs.ts';
import { MEMBERS } from './members.ts';
import type { Mutation } from './mutation.ts';
import { RECIPES } from './recipes.ts';
import { REPLICATION } from './replication.ts';
import { SERVICES } from './services.ts';
import { STATE_MACHINE } from './state-machine.ts';

export type { Mutation };

export const MUTATIONS: readonly Mutation[] = [
  ...DISKS,
  ...ELECTIONS,
  ...REPLICATION,
  ...MEMBERS,
  ...LEASES,
  ...LOGS,
  ...CLIENTS,
  ...STATE_MACHINE,
  ...API,
  ...RECIPES,
  ...LIVENESS,
  ...SERVICES,
];
