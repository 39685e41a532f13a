/** `bramble ping` and `bramble status`. */

import { CLIENT_COMMAND, CONNECTION_EXITS, withClient } from '../../host/connection/client.ts';
import type { Command } from '../../host/parsing/command.ts';
import { humanDuration } from '../../host/parsing/durations.ts';
import { EXIT } from '../../host/process/exit.ts';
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
  summary: 'Show members, leader, term, indexes, table usage, services and problems',
  details: [
    'On a terminal, the first line names the worst problem. In a pipe, that line goes to stderr, and only if there is a problem. A list has every problem with its remedy. Only an agent knows some of them, such as crashes; the command looks for one beside each member and in BRAMBLE_AGENTS, and says if none responds.',
    '--json prints one object: {"leader","term","cluster","clusterId","members":[{"id","address","role","voter","commitIndex","appliedIndex","durableIndex","reachable"}],"servers":[…],"tables":[{"table","used","limit","unit"}],"problems":[{"code","level","where","text","remedy"}],"hasAgent"}; leader is null if there is no leader, level is warning or failure, and hasAgent is false unless an agent has reported its facts.',
    'If the command cannot read something in time, such as the locks, it says so beside the worst problem. --json then adds "missing", a list of phrases.',
    'If links, disks or stalls make a failover too slow for the default TTL, the command says which TTL a lock needs. --json then adds "slow":{"roundTripMs","syncMs","electionTimeoutMs","neededTtlMs"}.',
    'Virtual addresses, elections, registered services, periodic jobs, consumers and work queues follow, with whatever needs attention first. --json then adds "services":[{"kind","name","level","state","on","standbys","details","problems"}]; level is ok, warning or failure, and an address in trouble or a queue with parked jobs also has "remedy". The units of other nodes are known only if a member’s agent responds.',
    'On a node, the command also shows the age of its newest automatic backup. --json then adds "backup":{"folder","ageMs","copyTo","copyAgeMs"}; an age is null if there is none.',
    'If a member’s agent responds, the command shows the ages of the cluster’s newest backup and copy. --json then adds "clusterBackups":{"newest","newestCopy","haveCopiesEnded","overdue","failures"}; the first two are {"node","ageMs"} or null.',
    'If the servers belong to two clusters, the command shows one that has a leader, and prefers a restored one. It reports the nodes that a restore has left behind; --json then adds "otherServers":[{"node","address","relation"}].',
    'A table is a part of the replicated state with a size limit. A full table rejects new entries.',
  ],
  exits: [EXIT.no, ...CONNECTION_EXITS],
  exitNotes: [
    '1 writes have stalled, no leader has appeared within 3 s, or the leader refuses to serve. The output is complete even then. Other problems, such as a dead node or a failing service, exit with 0.',
  ],
  examples: ['bramble status', 'bramble status --json'],
  async run(context) {
    const { output, settings, environment } = context;
    // Imported lazily, so that other commands start faster.
    const [{ examine }, { explainFailure, printStatus }] = await Promise.all([
      import('../../node-manager/diagnosis/examine.ts'),
      import('../status-report.ts'),
    ]);
    const options = {
      agents: environment.BRAMBLE_AGENTS,
      showsAliases: output.isTerminal && !settings.switch('json'),
      timeoutMs: settings.number('timeout') as number,
    };
    return withClient(context, async (client) => {
      const examination = await examine(client, options);
      await printStatus(context, examination);
      return examination.isAvailable ? EXIT.fine : EXIT.no;
    })
      .catch((error: unknown) => explainFailure(context, options, error))
      .catch(showingOwnRescues(context));
  },
};
