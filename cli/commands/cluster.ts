/** `bramble ping` and `bramble status`. */

import type { ClusterStatus } from '../../core/index.ts';
import { CLIENT_COMMAND, withClient } from '../../host/connection/client.ts';
import { describeDatagramSize, pathSizes } from '../../host/io/path-sizes.ts';
import { columns } from '../../host/io/record-text.ts';
import { adviseTtl, describeSlowness, slowness } from '../../host/io/slowness.ts';
import { type TableUsage, tableRows, tableUsage } from '../../host/io/tables.ts';
import { describeAvailableRaise } from '../../host/io/versions.ts';
import type { Command } from '../../host/parsing/command.ts';
import { humanDuration } from '../../host/parsing/durations.ts';
import { remedyForHealth, remedyForUnresponsive } from '../../service-manager/status/remedies.ts';
import { withoutAlias } from '../../service-manager/status/row.ts';
import { showingOwnRescues } from './by-hand.ts';

export const PING: Command = {
  ...CLIENT_COMMAND,
  words: ['ping'],
  summary: 'Measure the round-trip time to each server',
  details: [
    'Exits with 0 if at least one server responds. With --json, each line is {"address","node","roundTripMs","problem"}; node and roundTripMs are null for a server that did not respond.',
  ],
  examples: ['bramble ping --servers 10.0.0.11:7700,10.0.0.12:7700'],
  async run(context) {
    const { output, settings } = context;
    return withClient(context, async (client) => {
      // The first ping includes the handshake, so only the second is reported.
      await client.ping();
      for (const { address, node, roundTripMs, problem } of await client.ping()) {
        if (settings.switch('json')) await output.json({ address, node, roundTripMs, problem });
        else if (node === null)
          await output.line(`${address}: ${output.colour('red', problem ?? 'no answer')}`);
        else await output.line(`${address}: ${node}, ${humanDuration(roundTripMs ?? 0)}`);
      }
    });
  },
};

export const STATUS: Command = {
  ...CLIENT_COMMAND,
  words: ['status'],
  summary: 'Show members, leader, term, indexes, health, table usage and services',
  details: [
    'On a terminal, the first line names the worst problem.',
    '--json prints one object: {"leader","term","cluster","clusterId","members":[{"id","address","role","voter","commitIndex","appliedIndex","durableIndex","reachable"}],"servers":[…],"tables":[{"table","used","limit","unit"}]}; leader is null if there is no leader.',
    'If links, disks or stalls make a failover too slow for the default TTL, the command says which TTL a lock needs. --json then adds "slow":{"roundTripMs","syncMs","electionTimeoutMs","neededTtlMs"}.',
    'Virtual addresses, elections, registered services, periodic jobs, consumers and work queues follow, with whatever needs attention first. --json then adds "services":[{"kind","name","level","state","on","standbys","details","problems"}]; level is ok, warning or failure, and an address in trouble or a queue with parked jobs also has "remedy". The units of other nodes are known only if a member’s agent responds.',
    'On a node, the command also shows the age of its newest automatic backup. --json then adds "backup":{"folder","ageMs","copyTo","copyAgeMs"}; an age is null if there is none.',
    'If a member’s agent responds, the command shows the ages of the cluster’s newest backup and copy. --json then adds "clusterBackups":{"newest","newestCopy","haveCopiesEnded","overdue","failures"}; the first two are {"node","ageMs"} or null.',
    'If the servers belong to two clusters, the command shows one that has a leader, and prefers a restored one. It reports the nodes that a restore has left behind; --json then adds "otherServers":[{"node","address","relation"}].',
    'A table is a part of the replicated state with a size limit. A full table rejects new entries.',
  ],
  examples: ['bramble status', 'bramble status --json'],
  async run(context) {
    const { output, settings } = context;
    return withClient(context, async (client) => {
      const { handshakeLimitMs } = await import('../../host/installation/agent-view.ts');
      const startedAtMs = client.clock.now();
      const status = await client.status({ everyMember: true });
      const handshakeMs = handshakeLimitMs(client.clock.now() - startedAtMs);
      const tables = tableUsage(status);
      const slow = slowness(status);
      const { backupOfNode, describeBackup } = await import('../../host/installation/backups.ts');
      const backup = backupOfNode(status);
      // Imported lazily, so that other commands start faster.
      const { readServices, serviceLines } = await import('../../service-manager/status/summary.ts');
      const { readAgentFacts, agentFactLines } = await import('../../service-manager/status/agent-facts.ts');
      // The client might read the services of either cluster.
      const isAmbiguous = status.servers.some(
        ({ other }) => other !== undefined && other.relation !== 'unknown',
      );
      const [services, facts] = await Promise.all([
        isAmbiguous ? [] : readServices(client, status, handshakeMs),
        readAgentFacts(status, handshakeMs),
      ]);
      if (settings.switch('json')) {
        await output.json({
          ...status,
          tables,
          ...(services.length === 0 ? {} : { services: services.map(withoutAlias) }),
          ...(slow === null ? {} : { slow }),
          ...(backup === null ? {} : { backup }),
          ...(facts.backups === null ? {} : { clusterBackups: facts.backups }),
          ...(facts.otherServers.length === 0 ? {} : { otherServers: facts.otherServers }),
        });
        return;
      }
      const { headline } = await import('../../service-manager/status/headline.ts');
      if (output.isTerminal) await output.line(headline(status, services, facts, output));
      const leader = status.leader ?? output.colour('red', 'none');
      await output.line(
        `cluster ${status.cluster} (${status.clusterId}), leader ${leader}, term ${status.term}`,
      );
      const { isTerminal } = output;
      // Scripts read the piped lines, so only a terminal gets blank lines and rounded sizes.
      const printTable = async (lines: readonly string[]): Promise<void> => {
        for (const line of isTerminal && lines.length > 0 ? ['', ...lines] : lines) await output.line(line);
      };
      await printTable(columns(memberRows(status)));
      await printTable(columns(isTerminal ? readableTableRows(tables) : tableRows(tables)));
      if (isTerminal) await printTable(serviceLines(services, output));
      for (const server of status.servers) {
        if (server.status === null) {
          await output.line(`${server.address}: ${output.colour('red', server.problem ?? 'no answer')}`);
          // A script that looks for a member's name must not find it in more lines than before.
          const member = status.members.find(({ address }) => address === server.address);
          if (isTerminal && server.other === undefined && !facts.readOnlyNodes.includes(member?.id ?? ''))
            await output.line(`→ ${remedyForUnresponsive(status, server.address)}`);
        } else if (server.status.health !== 'ok') {
          await output.line(`${server.status.node}: ${output.colour('yellow', server.status.health)}`);
          const remedy = remedyForHealth(server.status.node, server.status.health);
          if (remedy !== null) await output.line(`→ ${remedy}`);
        }
      }
      for (const line of slow === null ? [] : [describeSlowness(slow), adviseTtl(slow)])
        await output.line(output.colour('yellow', line));
      for (const size of pathSizes(status))
        if (!isTerminal || size.lostBytes > 0) await output.line(describeDatagramSize(size));
      if (backup !== null) await output.line(describeBackup(backup));
      for (const line of agentFactLines(facts, output)) await output.line(line);
      const raiseNotice = describeAvailableRaise(status);
      if (raiseNotice !== null) await output.line(`\`bramble cluster-version raise\` is due: ${raiseNotice}`);
      if (!isTerminal) await printTable(serviceLines(services, output));
      if (status.servers.some((server) => server.status?.insecure === true)) {
        output.message('This cluster is insecure: anyone who can send it a datagram has full access.');
      }
    }).catch(showingOwnRescues(context));
  },
};

function readableTableRows(tables: readonly TableUsage[]): string[][] {
  const amount = (value: number, { unit }: TableUsage): string => {
    if (unit === 'entries') return value.toLocaleString('en');
    const [size, name] = value >= 1e6 ? [1e6, 'MB'] : value >= 1e3 ? [1e3, 'kB'] : [1, 'B'];
    return `${Number((value / size).toFixed(1))} ${name}`;
  };
  return tableRows(tables).map((row, at) => {
    const usage = tables[at - 1];
    if (usage === undefined) return row;
    return [usage.table, amount(usage.used, usage), amount(usage.limit, usage), ...row.slice(3)];
  });
}

function memberRows(status: ClusterStatus): string[][] {
  const rows = [['MEMBER', 'ADDRESS', 'ROLE', 'COMMITTED', 'APPLIED', 'LAG', 'REACHABLE']];
  const commitIndexMax = Math.max(0, ...status.members.map((member) => member.commitIndex));
  for (const member of status.members) {
    // The Raft log is never empty, so a commit index of 0 means unknown: this member has not responded to the current
    // leader.
    const isKnown = member.commitIndex > 0;
    const indexes = [member.commitIndex, member.appliedIndex, commitIndexMax - member.appliedIndex];
    rows.push([
      member.id,
      member.address,
      member.voter ? member.role : `${member.role}, no voter`,
      ...indexes.map((index) => (isKnown ? String(index) : '–')),
      member.reachable ? 'yes' : 'no',
    ]);
  }
  return rows;
}
