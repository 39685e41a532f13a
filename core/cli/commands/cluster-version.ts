/** `bramble cluster-version` shows which version of its formats the cluster writes. `raise` makes an upgrade final. */

import { UnreachableError } from '../../base/errors.ts';
import { CONNECTION_EXITS, withClient } from '../client.ts';
import { type Versions, versionsOf } from '../io/versions.ts';
import type { Command, Context } from '../parsing/command.ts';
import { CLIENT_FLAGS } from '../parsing/flags.ts';
import { CommandError, EXIT } from '../process/exit.ts';

async function show({ output, settings }: Context, versions: Versions): Promise<number> {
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
  words: ['cluster-version'],
  family: 'client',
  summary: 'Show which version of its formats the cluster writes, and what each server supports',
  details: ['Asks each server. With --json it is one object, {"version","supported":{"n1":1,…}}.'],
  positionals: [],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble cluster-version'],
  run: (context) =>
    withClient(context, async (client) =>
      show(context, versionsOf(await client.status({ everyMember: true }))),
    ),
};

export const CLUSTER_VERSION_RAISE: Command = {
  words: ['cluster-version', 'raise'],
  family: 'client',
  summary: 'After an upgrade, switch to the newest formats that all servers support',
  details: [
    'Until you raise the version, each server can go back to the previous program. Afterwards that program refuses to start, and exits with 78. The leader refuses the raise while a member is silent or supports no higher version.',
  ],
  positionals: [],
  flags: CLIENT_FLAGS,
  exits: CONNECTION_EXITS,
  examples: ['bramble cluster-version raise'],
  run: (context) =>
    withClient(context, async (client) => {
      await client.members.raiseVersion();
      const status = await client.status({ everyMember: true }).catch((error: unknown) => {
        // The exit code of this error would say that nothing has happened.
        if (!(error instanceof UnreachableError)) throw error;
        throw new CommandError(
          `The raise succeeded, but the new version is unknown. ${error.message}`,
          EXIT.unknown,
        );
      });
      return show(context, versionsOf(status));
    }),
};
