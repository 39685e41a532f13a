/** `bramble bench`: measures a running cluster. */

import { CLIENT_COMMAND } from '../../host/connection/client.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';

export const BENCH: Command = {
  ...CLIENT_COMMAND,
  words: ['bench'],
  summary: 'Measure the throughput and latency of a cluster',
  details: [
    'Runs each workload as fast as the cluster responds, which slows down its other clients. Each client has its own connection and one request in flight.',
    'The workloads are lock (acquire and release, a lock for each client), contended (one lock for all), append, get (linearizable) and put. put is not a default, because it displaces the change history that watches resume from.',
    'The command uses one log, one key and some locks, named bench- and a random id. It removes them when it ends, fails or is interrupted.',
    'With --json, each line is {"workload","clients","operations","perSecond","p50Ms","p90Ms","p99Ms","maxMs"}.',
  ],
  flags: [
    {
      name: 'workloads',
      type: 'list',
      placeholder: 'NAME,…',
      help: 'the workloads to run',
      default: 'lock,contended,append,get',
      isFlagOnly: true,
    },
    {
      name: 'clients',
      type: 'integer',
      placeholder: 'N',
      help: 'concurrent clients, 1 to 256',
      default: '16',
      isFlagOnly: true,
    },
    {
      name: 'duration',
      type: 'duration',
      placeholder: 'TIME',
      help: 'the measured time of each workload; a warm-up adds a fifth',
      default: '10s',
      isFlagOnly: true,
    },
    {
      name: 'size',
      type: 'integer',
      placeholder: 'BYTES',
      help: 'the size of a record or value, 1 to 65536',
      default: '100',
      isFlagOnly: true,
    },
    ...CLIENT_FLAGS,
  ],
  examples: ['bramble bench', 'bramble bench --workloads lock,put --clients 64 --duration 30s'],
  run: async (context) => (await import('../benchmark/run.ts')).runBench(context),
};
