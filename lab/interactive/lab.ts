/** Definition of `bramble lab`. It imports its implementation lazily, so that other commands start faster. */

import type { Command } from '../../host/parsing/command.ts';
import { JSON_FLAG } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import { PORT_DEFAULT } from '../local/ports.ts';

export const LAB: Command = {
  words: ['lab'],
  family: 'lab',
  summary: 'Run a local cluster with a client workload and a web console',
  details: [
    'The lab starts a server and an agent for each node, with a new key and token. It also starts an HTTP gateway, clients that lock, append, read and change keys, and a sensor that writes the log demo-greenhouse. It prints the console’s address, and then each new leader, failure and recovery. The clients record their operations in DIR/history.jsonl, which is rotated to DIR/history-before.jsonl when it grows large. DIR/lab.json lists the processes and their addresses. Ctrl-C stops everything. A lab started with the same DIR reuses its data.',
    'With --smoke it injects one fault of each kind within a minute, checks the clients’ history for violations, prints a summary, and exits 0 or 1.',
    'With --json the first line is the object of lab.json; each further line is one event.',
  ],
  positionals: [],
  flags: [
    { name: 'nodes', type: 'integer', placeholder: 'N', help: 'the number of servers, 1 to 9', default: '3' },
    {
      name: 'port',
      type: 'integer',
      placeholder: 'PORT',
      help: `the first node’s port; the other nodes use the next free ports, and the gateway the first free one from PORT + 70 (default: the first free port from ${PORT_DEFAULT})`,
    },
    {
      name: 'dir',
      type: 'text',
      placeholder: 'DIR',
      help: 'the data directory (default: a temporary folder, removed at exit)',
    },
    { name: 'no-workload', type: 'switch', help: 'start the cluster without the client workload' },
    {
      name: 'queue',
      type: 'switch',
      help: 'also run a work queue with a worker on each node, whose job moves when a partition cuts that node off',
      isFlagOnly: true,
    },
    {
      name: 'monitoring',
      type: 'switch',
      help: 'also start Prometheus, node_exporter and Grafana, or print how to install them',
    },
    { name: 'smoke', type: 'switch', help: 'inject faults, check the history, and exit with the verdict' },
    JSON_FLAG,
  ],
  exits: [EXIT.no],
  exitNotes: ['1 with --smoke: a guarantee was violated, or the lab could not run.'],
  examples: ['bramble lab', 'bramble lab --smoke', 'bramble lab --dir ./lab --no-workload'],
  async run(context) {
    const { runLab } = await import('./run-lab.ts');
    return runLab(context);
  },
};
