// A server exits on a Raft entry that it cannot decode, and its state diverges if it refuses what the others execute.
// So whatever the traits allow at cluster version N must pass the real decoder and validation of every release that can
// be a member at that version.

import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { inspect } from 'node:util';
import test from 'ava';
import { hex } from '#core/base/bytes.ts';
import { CLUSTER_VERSION, VERSION_FEATURES } from '#core/base/cluster-version.ts';
import { Prng } from '#core/base/prng.ts';
import type { Command, Operation } from '#core/state-machine/commands.ts';
import * as validation from '#core/state-machine/validate.ts';
import * as codec from '#core/wire/command-codec.ts';
import { requiredClusterVersion } from '#core/wire/traits.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import {
  COMMAND_TYPES,
  command,
  OPERATION_TYPES,
  operation,
  STEP_TYPES,
  step,
} from '../support/arbitrary.ts';
import { previousReleaseFolder } from '../support/releases.ts';
import { scale } from '../support/scale.ts';

/** A request whose envelope needs only version 1, so that its operation alone decides. */
const requestOf = (operation: Operation): Command => ({
  type: 'request',
  session: 1,
  sequence: 1,
  answeredBelow: 1,
  unresponsive: [],
  operation,
});

const prng = new Prng(1);
const SAMPLES: readonly Command[] = Array.from({ length: scale(1_000) }, () => [
  ...COMMAND_TYPES.map((type) => command(prng, type)),
  ...OPERATION_TYPES.map((type) => requestOf(operation(prng, type))),
  ...STEP_TYPES.map((type) => requestOf({ type: 'batch', fence: null, writes: [step(prng, type)] })),
]).flat();

const describe = (sample: Command): string =>
  inspect(sample, { depth: 5, maxStringLength: 70, maxArrayLength: 8 });

type Reader = typeof codec & typeof validation;

async function load(): Promise<Reader> {
  const files = ['wire/command-codec.ts', 'state-machine/validate.ts'];
  const urls = files.map((file) => pathToFileURL(join(previousReleaseFolder(), 'core', file)).href);
  return Object.assign({}, ...(await Promise.all(urls.map((url) => import(url)))));
}

/** What goes wrong when a release reads this command, or null. */
function problemOf(release: Reader, sample: Command): string | null {
  const bytes = codec.encodeCommand(sample);
  const decoded = release.decodeCommand(bytes);
  if (!decoded.ok) return 'cannot decode';
  if (Buffer.compare(release.encodeCommand(decoded.value), bytes) !== 0) return `misreads ${hex(bytes)},`;
  if (sample.type !== 'request' || decoded.value.type !== 'request') return null;
  const isValid = validation.validateOperation(sample.operation) === null;
  return isValid && release.validateOperation(decoded.value.operation) !== null ? 'refuses' : null;
}

const version = PREVIOUS_RELEASE.clusterVersion;

test(`the previous release decodes and accepts every command that cluster version ${version} allows`, async (t) => {
  const release = await load();
  const allowed = SAMPLES.filter((sample) => requiredClusterVersion(sample) <= version);
  t.true(allowed.length > SAMPLES.length / 10);
  for (const sample of allowed) {
    const problem = problemOf(release, sample);
    if (problem !== null)
      t.fail(
        `Its version in core/wire/traits.ts must be above ${version}, because the release ${problem} ${describe(sample)}`,
      );
  }
});

test('every command needs a cluster version that exists, and survives a round trip', (t) => {
  for (const sample of SAMPLES) {
    if (requiredClusterVersion(sample) > CLUSTER_VERSION)
      t.fail(`Add a version in core/base/cluster-version.ts for ${describe(sample)}`);
    t.deepEqual(codec.decodeCommand(codec.encodeCommand(sample)), { ok: true, value: sample });
  }
  t.truthy(VERSION_FEATURES[CLUSTER_VERSION], 'VERSION_FEATURES describes the newest version');
});
