// One node's life cycle around the simulator's models of a folder and a program.

import { sleep } from '#core/base/ports.ts';
import type { Client } from '#core/index.ts';
import { Health } from '#service-manager/health/health.ts';
import { assemble } from '#service-manager/life-cycle/assemble.ts';
import { Disk, ModelFolder } from '#sim/services/model-folder.ts';
import { GRACE_MS, type Host, KINDS, ModelProgram } from '#sim/services/model-program.ts';

export const [NAME, TTL_MS, PREFER_AFTER_MS] = ['app', 30_000, 30_000];
const ignore = (): void => {};

/** A unit with a folder and the default times, which prefers pi1. A test may change `faults` later. */
export function startUnit(
  client: Client,
  node: string,
  isFirst: boolean,
  faults = { failsAtStart: false, diskDelayMs: 0 },
  { health = new Health(1, ignore), isUnit = true } = {},
) {
  const disk = new Disk();
  if (isFirst) [disk.content, disk.first] = [1, { name: NAME, mayBeEmpty: false }];
  const host = {
    get failsAtStart() {
      return faults.failsAtStart;
    },
    defect: null,
    activationMs: 0,
    startMs: 0,
    onStart: ignore,
    onKill: ignore,
    write: ignore,
  } as Host;
  const store = new ModelFolder(client, NAME, disk);
  const open = store.open.bind(store);
  store.open = async (signal) => {
    if (faults.diskDelayMs > 0) await sleep(client.clock, faults.diskDelayMs);
    return open(signal);
  };
  health.record(null);
  const onDefect = (error: unknown): never => {
    throw error;
  };
  const candidate = assemble(
    { client, name: NAME, node, ttlMs: TTL_MS, warn: ignore, notice: ignore, onDefect },
    {
      beforeFolder: [],
      afterFolder: [],
      observers: [],
      address: null,
      isLastResort: false,
      waitMs: null,
      isFatal: () => false,
      request: ({ signal, onQueued }) => client.lock(NAME, { ttlMs: TTL_MS, signal, onQueued }),
      release: async (lock) => void (await lock.release()),
    },
    {
      health,
      probe: null,
      stopTimeoutMs: null,
      graceMs: GRACE_MS,
      settingsId: '',
      rescueOrder: null,
      links: null,
      program: new ModelProgram(client.clock, host, Object.keys(KINDS)[0] as keyof typeof KINDS, true),
      preferredNode: { name: 'pi1', isThisNode: node === 'pi1', afterMs: PREFER_AFTER_MS },
      folder: { store, intervalMs: 5_000, holderWaitMs: 60_000 },
      unit: !isUnit
        ? null
        : {
            isDisabled: false,
            hasStaleFolder: false,
            hasJustBooted: false,
            readStopTimeoutMs: async () => 90_000,
          },
    },
  );
  void candidate.run();
  return candidate;
}
