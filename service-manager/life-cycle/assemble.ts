/** Builds the life cycle of one service on one node. The command line and the simulator differ only in what they pass. */

import type { Health } from '../health/health.ts';
import { ByHandResource } from './by-hand.ts';
import { Candidate, type CandidateOptions } from './candidate.ts';
import { Claim } from './claim.ts';
import { Failures } from './failures.ts';
import { FolderResource, type FolderResourceOptions } from './folder-resource.ts';
import { MAINTENANCE } from './maintenance-claim.ts';
import { MissingFolder } from './missing-folder.ts';
import { Monitor } from './monitor.ts';
import { MoveRequests } from './move-request.ts';
import { Preference, type PreferenceOptions, type PreferredNode } from './preference.ts';
import { Preparation } from './preparation.ts';
import { Probe, type ProbeOptions } from './probe.ts';
import { type Program, type ProgramOptions, ProgramResource } from './program-resource.ts';
import { Rescue, type RescueOrder } from './rescue.ts';
import { RescueClaims } from './rescue-claims.ts';
import type { Participant, Resource, Site } from './resource.ts';
import { Runs } from './runs.ts';
import { StateReport } from './state-report.ts';
import { Stops, type StopsOptions } from './stops.ts';

/** What differs between `elect` and `vip`. */
export interface Role
  extends Omit<CandidateOptions, 'site' | 'resources' | 'health' | 'claims' | 'traits' | 'sources'> {
  /** The resources that start before the folder, and between the folder and the program. */
  readonly beforeFolder: readonly Resource[];
  readonly afterFolder: readonly Resource[];
  readonly address: PreferenceOptions['address'];
}

export interface Parts extends Pick<ProgramOptions, 'graceMs' | 'stopTimeoutMs'> {
  readonly health: Health;
  readonly probe: ProbeOptions | null;
  readonly preferredNode: PreferredNode | null;
  readonly folder: Pick<FolderResourceOptions, 'store' | 'intervalMs' | 'holderWaitMs'> | null;
  readonly program: Program | null;
  /** The name of the program, if it is a unit or a container. */
  readonly alias?: string | undefined;
  /** Identifies the command line. */
  readonly settingsId: string;
  readonly unit:
    | (FolderResourceOptions['unit'] &
        ProgramOptions['unit'] &
        StopsOptions['unit'] & { readonly hasJustBooted: boolean })
    | null;
  readonly rescueOrder: RescueOrder | null;
}

const present = <T>(...items: (T | null)[]): T[] => items.filter((item) => item !== null);

export function assemble(site: Site, role: Role, parts: Parts): Candidate {
  const { health, preferredNode: node, unit, graceMs, stopTimeoutMs, settingsId } = parts;
  const { address } = role;
  const probe = parts.probe && new Probe(site.client.clock, parts.probe);
  const isService = parts.program !== null && (unit !== null || parts.folder !== null);
  const report = new StateReport(site, node, parts.alias, isService);
  parts.program?.watchWarning?.((warning) => report.setProgramWarning(warning));
  const rescue = parts.rescueOrder && new Rescue(site, parts.rescueOrder);
  const preparation = parts.folder && new Preparation(site, parts.folder.store, report);
  // A plain election leaves the work to its caller, so bramble could not stop it.
  const stops =
    (parts.program ?? address) && new Stops(site, { store: parts.folder?.store ?? null, preparation, unit });
  const folder =
    parts.folder && new FolderResource(site, { ...parts.folder, report, unit, probe, stops, rescue });
  const missingFolder = folder === null ? new MissingFolder(site) : null;
  const program =
    parts.program && new ProgramResource(site, parts.program, { graceMs, stopTimeoutMs, folder, unit });
  const failures =
    program &&
    new Failures(site, {
      settingsId,
      backsOff: unit !== null,
      mustKeepRunning: unit !== null && folder !== null,
    });
  const runs = new Runs(site, {
    settingsId: settingsId + (parts.probe?.id ?? ''),
    hasProbe: probe !== null,
    preferredNode: node,
    recordsFailures: (unit ?? probe ?? node ?? folder ?? address ?? parts.program?.daemon ?? null) !== null,
  });
  const monitor = new Monitor(site, {
    probe,
    daemon: parts.program?.daemon ?? null,
    folder,
    failures,
    report,
    runs,
  });
  const byHand = new ByHandResource(site, program, report);
  const moves = new MoveRequests(site);
  const rescueClaims = program && unit && new RescueClaims(site, unit.hasJustBooted);
  return new Candidate({
    ...role,
    site,
    health,
    sources: { stops, rescue, rescueClaims, moves, folder, missingFolder },
    traits: { hasProgram: program !== null, outlastsLoss: address !== null },
    resources: present<Resource>(
      ...role.beforeFolder,
      folder,
      rescue,
      stops,
      ...role.afterFolder,
      program,
      byHand,
    ),
    observers: present<Participant>(
      report,
      failures,
      runs,
      monitor,
      preparation,
      moves,
      rescueClaims,
      missingFolder,
      ...role.observers,
    ),
    claims: present(
      node && new Preference(site, { node, health, address, folder, runs, preparation }),
      folder && new Claim(site, MAINTENANCE),
    ),
  });
}
