// The steps of a build: which files each one writes, and which tools it needs for them.

import { copyFileSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { composeName, packageCompose } from '../compose/archive.ts';
import { basePackages } from '../container/base.ts';
import { buildImage, canBuildImage, imageName } from '../container/image.ts';
import { chartName, packageChart } from '../helm/chart.ts';
import { type Artifact, binaryComponents, debianComponent, npmComponents } from './bill-of-materials.ts';
import type { Identity } from './bundle.ts';
import {
  buildCollection,
  buildNpmPackage,
  buildWheel,
  canBuildCollection,
  canBuildWheel,
} from './foreign-packages.ts';
import { canSign } from './mac-signature.ts';
import { ARCHITECTURES, type Architecture, type Target } from './node-binary.ts';
import { buildPackage, DEBIAN_NAMES, packageName } from './package.ts';
import { builtProgram } from './program.ts';

export interface Build {
  readonly identity: Identity;
  readonly folder: string;
}

export interface Step {
  readonly name: string;
  /** Why the step may take long, for the progress message. */
  readonly note?: string;
  /** What the step needs and this machine lacks. */
  readonly missing?: string | undefined;
  /** Whether the other files are useful even if this step fails. */
  readonly isOptional?: boolean;
  run(build: Build): Promise<readonly Artifact[]>;
}

const binaryName = (target: Target): string => `bramble-${target}${target === 'windows-x64' ? '.exe' : ''}`;

/** The binary, and for Linux its Debian package. */
export function binaryStep(target: Target): Step {
  return {
    name: target.startsWith('linux') ? `the ${target} binary and its Debian package` : `the ${target} binary`,
    missing: target.startsWith('macos') && !canSign() ? 'micromamba, to fetch a signing tool' : undefined,
    async run({ identity, folder }) {
      const program = await builtProgram(target, identity);
      const names = [binaryName(target)];
      const path = join(folder, binaryName(target));
      copyFileSync(program, `${path}.new`);
      renameSync(`${path}.new`, path);
      const architecture = ARCHITECTURES.find((candidate) => target === `linux-${candidate}`);
      if (architecture !== undefined) {
        const options = { architecture, version: identity.version };
        buildPackage({ ...options, program, outfile: join(folder, packageName(options)) });
        names.push(packageName(options));
      }
      return names.map((name) => ({ name, components: binaryComponents(target) }));
    },
  };
}

/** Must follow the steps of its binaries. It is optional, since it downloads its base and the playbooks do not use it. */
export function imageStep(architectures: readonly Architecture[]): Step {
  return {
    name: 'the container image',
    note: 'the first build downloads its base; the playbooks do not need it, and --no-image skips it',
    missing: canBuildImage() ? undefined : 'mmdebstrap',
    isOptional: true,
    async run({ identity, folder }) {
      const name = imageName(identity.version);
      const programs = Object.fromEntries(
        architectures.map((architecture) => [
          architecture,
          join(folder, binaryName(`linux-${architecture}`)),
        ]),
      );
      await buildImage({ identity, programs, outfile: join(folder, name) });
      const components = [];
      for (const architecture of architectures) {
        components.push(...binaryComponents(`linux-${architecture}`));
        for (const base of await basePackages(architecture))
          components.push(debianComponent(base.name, base.version, DEBIAN_NAMES[architecture]));
      }
      return [{ name, components }];
    },
  };
}

/** `image` is the repository from which the chart and the Compose file pull by default. */
export function packageSteps(image: string | undefined): Step[] {
  return [
    {
      name: 'the npm package',
      run: async ({ identity, folder }) => [
        { name: buildNpmPackage(folder, identity.version), components: npmComponents() },
      ],
    },
    {
      name: 'the Python wheel',
      missing: canBuildWheel() ? undefined : 'python3 with its venv module',
      run: async ({ identity, folder }) => [{ name: buildWheel(folder, identity.version), components: [] }],
    },
    {
      name: 'the Ansible collection',
      missing: canBuildCollection() ? undefined : 'ansible-galaxy and a git checkout',
      run: async ({ identity, folder }) => [
        { name: buildCollection(folder, identity.version), components: [] },
      ],
    },
    {
      name: 'the Compose file',
      async run({ identity: { version }, folder }) {
        const name = composeName(version);
        packageCompose({ version, image, outfile: join(folder, name) });
        return [{ name, components: [] }];
      },
    },
    {
      name: 'the Helm chart',
      async run({ identity: { version }, folder }) {
        const name = chartName(version);
        packageChart({ version, image, outfile: join(folder, name) });
        return [{ name, components: [] }];
      },
    },
  ];
}
