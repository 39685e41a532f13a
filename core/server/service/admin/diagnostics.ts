/** Serves the requests that any server handles, leader or not: ping, status, traces, disk checks and faults. */

import { CODES } from '../../../base/codes.ts';
import type { RequestBody, ServerStatus } from '../../../wire/client-messages.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { Repair } from '../../replica/repair.ts';
import type { TraceBuffer } from '../../replica/trace-buffer.ts';
import type { Incidents } from '../leases/incidents.ts';
import type { Responder } from '../responses/responder.ts';
import type { Caller } from '../responses/response-sender.ts';
import type { FaultRequest, Faults } from './faults.ts';
import type { MemberNotices } from './member-notices.ts';

/** Implemented by `Server`. */
export interface StatusSource {
  status(): ServerStatus;
  briefStatus(): ServerStatus;
}

export type DiagnosticRequest = Extract<
  RequestBody,
  { type: 'ping' | 'status' | 'raft-notes' | 'check-disk' | 'lock-incidents' | FaultRequest['type'] }
>;

export interface DiagnosticsOptions {
  readonly node: string;
  readonly statusSource: StatusSource;
  readonly memberNotices: MemberNotices;
  readonly trace: TraceBuffer;
  readonly repair: Pick<Repair, 'check'>;
  readonly incidents: Incidents;
  readonly faults: Faults;
  readonly responder: Responder;
  /** The real clock, which timestamps the trace. */
  readonly clock: RealTime;
}

export class Diagnostics {
  readonly #options: DiagnosticsOptions;

  constructor(options: DiagnosticsOptions) {
    this.#options = options;
  }

  serve(caller: Caller, body: DiagnosticRequest): void {
    const { node, statusSource, memberNotices, trace, incidents, responder, clock } = this.#options;
    switch (body.type) {
      case 'ping':
        return responder.respond(caller, { type: 'pong', node });
      case 'status': {
        if (body.followsMembers !== undefined) memberNotices.subscribe(caller.remote);
        const status = body.followsMembers === 'brief' ? statusSource.briefStatus() : statusSource.status();
        return responder.respond(caller, { type: 'status', status });
      }
      case 'check-disk':
        this.#options.repair.check();
        return responder.respond(caller, { type: 'status', status: statusSource.status() });
      case 'raft-notes':
        return responder.respond(caller, { type: body.type, page: trace.page(body.since, clock.now()) });
      case 'lock-incidents':
        return responder.respond(caller, { type: body.type, incidents: incidents.since(body.since) });
      default: {
        const faults = this.#options.faults.serve(body, caller.remote);
        if (typeof faults === 'string') return responder.refuse(caller, CODES.badRequest, faults);
        return responder.respond(caller, { type: 'faults', faults });
      }
    }
  }
}
