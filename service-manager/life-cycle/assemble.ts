/** Builds the life cycle of one service on one node. The command line and the simulator differ only in what they pass. */

import type { Health } from '../health/health.ts';
import { ByHandResource } from './by-hand.ts';
import { Candidate, type CandidateOptions } from './candidate.ts';
import { Claim } from './claim.ts';
import { Dependents } from './dependents.ts';
import { Failures } from './failures.ts';
import { FolderResource, type FolderResourceOptions } from './folder-resource.ts';
import type { LocalLinks } from './group-link.ts';
import { MAINTENANCE } from './maintenance-claim.ts';
import { Membership } from './membership.ts';
import { MissingFolder } from './missing-folder.ts';
import { Monitor } from './monitor.ts';
import { MoveRequests } from './move-request.ts';
import { Placement } from './placement.ts';
import { Preference, type PreferenceOptions, type PreferredNode } from './preference.ts';
import { Preparation } from './preparation.ts';
import { Primary } from './primary.ts';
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
  /** Null where no group can run. */
  readonly links: LocalLinks | null;
  /** The value of --with. */
  readonly primaryName?: string | undefined;
}

const present = <T>(...items: (T | null)[]): T[] => items.filter((item) => item !== null);

/** The resources, and the parts that they need. */
function assembleResources(site: Site, { address }: Role, parts: Parts) {
  const { preferredNode: node, unit, graceMs, stopTimeoutMs, links, primaryName, alias } = parts;
  const probe = parts.probe && new Probe(site.client.clock, parts.probe);
  const isService = parts.program !== null && (unit !== null || parts.folder !== null);
  const report = new StateReport(site, node, alias, isService);
  parts.program?.watchWarning?.((warning) => report.setProgramWarning(warning));
  const primary = links && primaryName !== undefined ? new Primary(site, primaryName, links) : null;
  const rescue = parts.rescueOrder && new Rescue(site, parts.rescueOrder, primary);
  const preparation = parts.folder && new Preparation(site, parts.folder.store, report);
  // A plain election leaves the work to its caller, so bramble could not stop it, and knows nothing of its start.
  const work = parts.program ?? address;
  const stops = work && new Stops(site, { store: parts.folder?.store ?? null, preparation, unit });
  const dependents = work && links && new Dependents(site, { links, alias, unit, program: parts.program });
  const isDependent = primary !== null;
  const folder =
    parts.folder &&
    new FolderResource(site, { ...parts.folder, report, unit, probe, stops, rescue, isDependent });
  const program =
    parts.program &&
    new ProgramResource(site, parts.program, { graceMs, stopTimeoutMs, folder, unit, dependents });
  const byHand = new ByHandResource(site, program, report);
  return { probe, report, primary, rescue, preparation, stops, dependents, folder, program, byHand };
}

/** The parts that observe how the service fares, and conclude where it should run. */
function assembleObservers(
  site: Site,
  { address }: Role,
  parts: Parts,
  resources: ReturnType<typeof assembleResources>,
) {
  const { preferredNode: node, unit, settingsId, alias } = parts;
  const { probe, report, primary, dependents, folder, program } = resources;
  const daemon = parts.program?.daemon ?? null;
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
    recordsFailures: (unit ?? probe ?? node ?? folder ?? address ?? daemon) !== null,
  });
  const membership =
    (primary ?? dependents) && new Membership(site, { alias, primaryName: primary?.name, folder, runs });
  const placement = membership && primary === null ? new Placement(site, { membership, folder }) : null;
  const monitor = new Monitor(site, {
    probe,
    daemon,
    folder,
    failures,
    report,
    runs,
    hasDependents: () => dependents?.areLinked === true,
    listeners: [dependents, membership, placement].filter((each) => each !== null),
  });
  return { failures, runs, membership, placement, monitor };
}

export function assemble(site: Site, role: Role, parts: Parts): Candidate {
  const { health, preferredNode: node, unit } = parts;
  const { address } = role;
  const resources = assembleResources(site, role, parts);
  const { report, primary, rescue, preparation, stops, dependents, folder, program, byHand } = resources;
  const { failures, runs, membership, placement, monitor } = assembleObservers(site, role, parts, resources);
  const missingFolder = folder === null ? new MissingFolder(site) : null;
  const moves = new MoveRequests(site);
  const rescueClaims = program && unit && new RescueClaims(site, unit.hasJustBooted);
  return new Candidate({
    ...role,
    site,
    health,
    sources: { stops, rescue, rescueClaims, moves, folder, missingFolder, membership, primary, placement },
    traits: { hasProgram: program !== null, outlastsLoss: address !== null },
    resources: present<Resource>(
      ...role.beforeFolder,
      folder,
      rescue,
      stops,
      primary,
      ...role.afterFolder,
      program,
      byHand,
      dependents,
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
      membership,
      placement,
      ...role.observers,
    ),
    claims: present(
      node && new Preference(site, { node, health, address, folder, runs, preparation, placement }),
      folder && new Claim(site, MAINTENANCE),
    ),
  });
}
