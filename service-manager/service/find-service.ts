/** Finds the service that `move`, `failover stop` or `failover start` names, and what those need to know of the nodes. */

import type { Client } from '../../core/index.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import type { MoveOptions } from '../control/move.ts';
import { aliasOf, lockOf, titleOf } from '../records/names.ts';
import { isTaken, readReportedNames, resolveService } from '../status/aliases.ts';
import { readSetUps } from '../status/set-up-facts.ts';
import { readNodes } from '../status/summary.ts';

/** The command's arguments are NAME and perhaps NODE. `ownName` is the service's name for scripts. */
export async function findService(
  context: Context,
  client: Client,
): Promise<MoveOptions & { readonly ownName: string }> {
  const [word = '', to = null] = context.positionals.map((each) => each.trim());
  // This refuses an invalid name before it becomes part of another.
  if (aliasOf(word) === undefined) await client.locks.find(word);
  const isOwnName = await isTaken(client, word);
  const { nodes } = await readNodes(await client.status());
  const known = [...nodes.flatMap(({ units }) => units), ...(await readReportedNames(client))];
  const service = resolveService(word, isOwnName ? [] : known);
  const name = lockOf(service);
  await client.locks.find(name);
  const alias = service.alias ?? aliasOf(known.find((each) => lockOf(each) === name && each.alias)?.alias);
  const { isTerminal, errorIsTerminal } = context.output;
  const label = isTerminal || errorIsTerminal ? titleOf({ ...service, alias }) : word;
  const setUps = await readSetUps(client, name);
  const report = (text: string): void => notice(context, text);
  return { name, ownName: service.name, label, to, nodes, setUps, report, progress: context.output.progress };
}
