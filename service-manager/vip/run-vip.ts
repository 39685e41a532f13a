/** `bramble vip` as a candidate: how it waits for the lock and releases it. address-resource.ts holds the address. */

import { setTimeout as sleep } from 'node:timers/promises';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage, retry } from '../../core/client/request/retry.ts';
import type { Client } from '../../core/index.ts';
import { outageReporter, withClient } from '../../host/connection/client.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { stopSignal, untilAborted } from '../../host/process/stop-signal.ts';
import { runsJob } from '../container/container-flags.ts';
import { announceCheck } from '../health/check-flags.ts';
import type { Role } from '../life-cycle/assemble.ts';
import type { Candidate } from '../life-cycle/candidate.ts';
import { lockOfAddress } from '../records/names.ts';
import { Service } from '../service/service.ts';
import { type Supervisor, supervise } from '../supervisor/supervisor.ts';
import { AddressResource } from './address-resource.ts';
import { checkRequirements, findAddressObstacle, listLinks, requireInterface } from './network.ts';
import type { VipOptions } from './vip-flags.ts';

const FULL_DISK_RETRY_MS = 2_000;

export async function runVip(context: Context, options: VipOptions): Promise<number> {
  await checkRequirements();
  requireInterface(await listLinks(), options.address, options.device);
  announceCheck(context, options);
  const service = await Service.open(context, lockOfAddress(options.address), {
    ...options,
    findAddressObstacle: () => findAddressObstacle(options.address, options.device),
  });
  const name = service.node;
  const createCandidate = (client: Client, supervisor: Supervisor | null): Candidate => {
    const address = new AddressResource(context, client, options, name);
    const role = roleOf(context, client, options, address);
    return service.createCandidate(client, supervisor, role, () => address.variables);
  };
  if (runsJob(context))
    return supervise(context, { name, lock: lockOfAddress(options.address) }, async (client, supervisor) =>
      service.exitCode(await createCandidate(client, supervisor).run(), supervisor),
    );
  context.outliveStdout();
  const stop = stopSignal(context);
  const use = async (client: Client): Promise<void> => {
    const candidate = createCandidate(client, null);
    void untilAborted(stop).then(() => candidate.signal('SIGTERM'));
    const { signal, error } = await candidate.run();
    if (signal === null) throw error;
  };
  return withClient(context, use, {
    endless: true,
    handlesSignals: true,
    name,
    startWait: { signal: stop },
  }).catch((error: unknown) => {
    if (error === stop.reason) return EXIT.fine;
    throw error;
  });
}

function roleOf(context: Context, client: Client, options: VipOptions, address: AddressResource): Role {
  const { ttlMs, isLastResort } = options;
  return {
    beforeFolder: [],
    afterFolder: [address],
    observers: [],
    address,
    isLastResort,
    waitMs: null,
    isFatal: () => false,
    onLastResort: () => address.reportLastResort(),
    request({ signal, onQueued }) {
      const acquire = () => client.lock(lockOfAddress(options.address), { ttlMs, signal, onQueued });
      const outage = { signal, onOutage: outageReporter(context) };
      return retry(
        () => outlastOutage(client.clock, acquire, outage),
        async (error) => {
          if (!isRefusal(error, 'disk-full')) throw error;
          context.output.message(`Cannot hold ${options.address}: ${(error as Error).message}`);
          await sleep(FULL_DISK_RETRY_MS, undefined, { signal });
        },
      );
    },
    async release(lock) {
      const expired = sleep(lock.remainingMs, undefined, { ref: false });
      await Promise.race([lock.release({ durable: true }).catch(() => {}), expired]);
    },
  };
}
