/**
 * Compares servers that have applied the same entries. Their state machines and the records in their files must be
 * equal.
 */

import { equalBytes } from '../../core/base/bytes.ts';
import { LOGS_MAX } from '../../core/base/limits.ts';
import { findMember } from '../../core/raft/configuration.ts';
import { Machine } from '../../core/state-machine/machine.ts';
import { encodeMachine } from '../../core/wire/snapshot-codec.ts';
import { DATA, type ServerProcess } from '../world/server-process.ts';

/** Returns the members once the leader is serving and all of them have applied its entire log, or null until then. */
export function convergedMembers(
  servers: readonly ServerProcess[],
  leader: ServerProcess | null,
): readonly ServerProcess[] | null {
  const raft = leader?.raft;
  if (raft === undefined || !raft.serving) return null;
  const { configuration, log, commitIndex } = raft;
  const members = servers.filter((server) => findMember(configuration, server.node) !== null);
  const areCaughtUp = members.every(({ server }) => server?.inside.appliedIndex === log.lastIndex);
  // A start on a damaged disk may need repairs, if only because a power cut has brought back an older file.
  const areWhole = members.every(({ disk, storage, runningRelease }) => {
    if (!disk.wasHit || storage === null || runningRelease !== null) return true;
    const { report, damage, needsRewrite } = storage.integrity;
    return !report.isChecking && damage.length === 0 && !needsRewrite;
  });
  return areCaughtUp && areWhole && log.configurationIndex <= commitIndex ? members : null;
}

/** Describes a divergence between two servers, or returns null. All servers must have flushed their files. */
export function findDivergence(servers: readonly ServerProcess[]): string | null {
  // The image of a server of the previous release lacks the newer parts of the state, which are empty at its version.
  const empty = new Machine().image();
  const states = servers.map(({ server }) => encodeMachine({ ...empty, ...server!.inside.machine.image() }));
  const [first] = servers as [ServerProcess];
  const { logs } = first.server!.inside.machine.logsAfter('', LOGS_MAX);
  const names = logs.map((log) => log.name).sort();
  for (const [index, state] of states.entries()) {
    const other = servers[index] as ServerProcess;
    if (!equalBytes(state, states[0] as Uint8Array))
      return `the state machines of ${first.node} and ${other.node} differ`;
    const isHit = first.disk.wasHit || other.disk.wasHit;
    if (!other.disk.wasHit && other.runningRelease === null && other.storage?.integrity.report.repairCount)
      return `${other.node} has repaired a disk that was never damaged`;
    // The link to a deleted file looks like an operator's own file, so the server keeps it.
    const files = other.disk
      .list(`${DATA}/files`)
      .filter((name) => !other.disk.wasHit || names.includes(name));
    if (files.join() !== names.join())
      return `${other.node} has the files ${files.join(', ')}, and the logs are ${names.join(', ')}`;
    for (const { id, name, start } of logs) {
      // Nothing repairs the trimmed records at the start of a file.
      if (isHit && start > 0) continue;
      const path = `${DATA}/files/${name}`;
      const [expected, actual] = [first.disk.read(path), other.disk.read(path)];
      // A file may still begin with trimmed records, or be partial after a full disk, so compare suffixes.
      const comparesWholeFile = start === 0 && !hasSegments(first, id) && !hasSegments(other, id);
      const size = comparesWholeFile ? undefined : Math.min(expected?.length ?? 0, actual?.length ?? 0);
      if (expected === null || actual === null || !equalBytes(suffix(expected, size), suffix(actual, size)))
        return `file ${name} differs between ${first.node} and ${other.node}`;
    }
  }
  return null;
}

function hasSegments({ disk }: ServerProcess, id: number): boolean {
  return disk.list(`${DATA}/store`).some((name) => name.startsWith(`${id}-`) && name.split('-').length > 2);
}

function suffix(bytes: Uint8Array, size = bytes.length): Uint8Array {
  return bytes.subarray(bytes.length - size);
}

/** Describes each server's progress, for error messages. */
export function describeProgress(servers: readonly ServerProcess[]): string {
  const descriptions = servers.map(({ node, server, storage, disk }) => {
    if (server === null) return `${node} is down`;
    const { raft, appliedIndex } = server.inside;
    const { term, role, log, commitIndex } = raft;
    const damage = disk.wasHit ? `, damaged ${JSON.stringify(storage?.integrity?.damage)}` : '';
    return `${node} ${role} in term ${term}, log ${log.snapshotIndex}-${log.lastIndex}, committed ${commitIndex}, applied ${appliedIndex}${damage}`;
  });
  return descriptions.join('; ');
}
