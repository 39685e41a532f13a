/** `bramble cluster-version` shows the format version that the cluster writes. `raise` finalizes an upgrade. */

import { UnreachableError } from '../../core/base/errors.ts';
import { CLIENT_COMMAND, withClient } from '../../host/connection/client.ts';
import { clusterVersions, type Versions } from '../../host/io/versions.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';

async function printVersions({ output, settings }: Context, versions: Versions): Promise<number> {
  if (settings.switch('json')) {
    await output.json(versions);
    return EXIT.fine;
  }
  await output.line(`cluster version ${versions.version ?? 'unknown: the leader did not answer'}`);
  for (const [id, version] of Object.entries(versions.supported)) {
    await output.line(version === null ? `${id}: no answer` : `${id}: supports up to ${version}`);
  }
  return EXIT.fine;
}

export const CLUSTER_VERSION_SHOW: Command = {
  ...CLIENT_COMMAND,
  words: ['cluster-version'],
  summary: 'Show the cluster’s format version and the highest that each server supports',
  details: ['Queries every server. --json prints one object: {"version","supported":{"n1":1,…}}.'],
  examples: ['bramble cluster-version'],
  run: (context) =>
    withClient(context, async (client) =>
      printVersions(context, clusterVersions(await client.status({ everyMember: true }))),
    ),
};

export const CLUSTER_VERSION_RAISE: Command = {
  ...CLIENT_COMMAND,
  words: ['cluster-version', 'raise'],
  summary: 'Finalize an upgrade: switch to the newest formats that all servers support',
  details: [
    'Until you raise the version, you can roll back any server to the previous release. Afterwards, that release refuses to start and exits with 78. The leader rejects the request if a member is unreachable or does not support a higher version.',
  ],
  examples: ['bramble cluster-version raise'],
  run: (context) =>
    withClient(context, async (client) => {
      await client.members.raiseVersion();
      const status = await client.status({ everyMember: true }).catch((error: unknown) => {
        // UnreachableError's exit code would claim that nothing changed.
        if (!(error instanceof UnreachableError)) throw error;
        throw new CommandError(
          `The cluster version was raised, but the new version is unknown. ${error.message}`,
          EXIT.unknown,
        );
      });
      return printVersions(context, clusterVersions(status));
    }),
};
