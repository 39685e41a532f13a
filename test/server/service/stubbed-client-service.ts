/** Builds a request router with its real handlers around the collaborators that a test provides. */

import { Administration } from '#core/server/service/admin/administration.ts';
import { NamedLeases } from '#core/server/service/leases/named-leases.ts';
import { Renewals } from '#core/server/service/leases/renewals.ts';
import { ClientService } from '#core/server/service/requests/client-service.ts';
import { Responder } from '#core/server/service/requests/responder.ts';
import { SessionActivity } from '#core/server/service/sessions/session-activity.ts';
import { SessionOpens } from '#core/server/service/sessions/session-opens.ts';
import { Operations } from '#core/server/service/writes/operations.ts';
import { Quotas } from '#core/server/service/writes/quotas.ts';
import type { Command } from '#core/state-machine/commands.ts';

interface Stubs {
  readonly replica: object;
  readonly clock?: object;
  readonly deferredReleases?: object;
  readonly propose?: (command: Command) => object;
  readonly [collaborator: string]: unknown;
}

/** A test provides only the collaborators that its requests reach. Any other access throws. */
export function stubbedClientService(stubs: Stubs): ClientService {
  const deferredReleases = { flush: () => null, propose: stubs.propose, ...stubs.deferredReleases };
  const options: Record<string, unknown> = {
    ...stubs,
    deferredReleases,
    proposer: deferredReleases,
    trimmer: { proposed: () => {} },
  };
  const create = <T>(Component: new (options: never) => T): T => new Component(options as never);
  options.responder = create(Responder);
  options.sessions = create(SessionActivity);
  options.administration = create(Administration);
  options.quotas = new Quotas(stubs.replica as never, stubs.clock as never);
  options.handlers = {
    sessionOpens: create(SessionOpens),
    operations: create(Operations),
    renewals: create(Renewals),
    namedLeases: create(NamedLeases),
    administration: options.administration,
    reads: stubs.reads,
    backups: stubs.backups,
  };
  return create(ClientService);
}
