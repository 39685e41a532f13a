// The single binary and its package for tests: built from the checkout, once for all tests of a run.

import { join } from 'node:path';
import type { Identity } from '../../deploy/build/bundle.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import type { Architecture } from '../../deploy/build/node-binary.ts';
import { buildPackage, packageName } from '../../deploy/build/package.ts';
import { builtProgram } from '../../deploy/build/program.ts';

export interface ProgramOptions {
  /** By default, the host's. */
  readonly architecture?: Architecture;
  /** Overrides the version that `bramble version` prints, so that a test can observe an upgrade. */
  readonly version?: string;
  /** Embedded as BRAMBLE_CLUSTER_VERSION_MAX. A value above CLUSTER_VERSION simulates a later release. */
  readonly clusterVersionMax?: number;
}

/** The path of an executable `bramble`. It is shared: copy it before changing it. */
export async function programFor({
  architecture = process.arch as Architecture,
  version,
  clusterVersionMax,
}: ProgramOptions = {}): Promise<string> {
  const identity: Identity = identityOfCheckout();
  const environment: Record<string, string> =
    clusterVersionMax === undefined ? {} : { BRAMBLE_CLUSTER_VERSION_MAX: String(clusterVersionMax) };
  return builtProgram(
    `linux-${architecture}`,
    { ...identity, version: version ?? identity.version },
    environment,
  );
}

/**
 * Writes a .deb package of the program into `folder` and returns its path. `program` replaces the executable.
 */
export async function packageFor(
  folder: string,
  options: ProgramOptions & { readonly program?: string } = {},
): Promise<string> {
  const architecture = options.architecture ?? (process.arch as Architecture);
  const version = options.version ?? identityOfCheckout().version;
  const program = options.program ?? (await programFor(options));
  const outfile = join(folder, packageName({ architecture, version }));
  buildPackage({ architecture, version, program, outfile });
  return outfile;
}
