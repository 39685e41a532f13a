/** The command line of `bramble lab`. It loads its code only when it runs, so that other commands start faster. */

import { type Command, EXIT, JSON_FLAG } from '../../core/cli/index.ts';
import { PORT_DEFAULT } from '../local/ports.ts';

export const LAB: Command = {
  words: ['lab'],
  family: 'lab',
  summary: 'Run a whole cluster on this machine, with clients at work and a console',
  details: [
    'The lab starts a server and an agent for each node, with a new key and token. It also starts an HTTP gateway, and clients that lock, append, read and change keys. It prints the console’s address, and then each new leader, failure and recovery. The clients record their calls in DIR/history.jsonl. When that file grows long, the lab moves it to DIR/history-before.jsonl. DIR/lab.json says what runs where. Ctrl-C stops everything. With the same DIR, the next lab goes on with the same data.',
    'With --smoke it injects one fault of each kind within a minute, checks every promise against what the clients were told, prints a summary, and exits 0 or 1.',
    'With --json the first line is the object of lab.json; each further line is one event.',
  ],
  positionals: [],
  flags: [
    { name: 'nodes', type: 'integer', placeholder: 'N', help: 'how many servers, 1 to 9', default: '3' },
    {
      name: 'port',
      type: 'integer',
      placeholder: 'PORT',
      help: `the first node’s port; the others have the next free ones (default: from ${PORT_DEFAULT} on)`,
    },
    {
      name: 'dir',
      type: 'text',
      placeholder: 'DIR',
      help: 'where everything is kept (default: a temporary folder, removed at the end)',
    },
    { name: 'no-workload', type: 'switch', help: 'start the cluster without clients at work' },
    {
      name: 'monitoring',
      type: 'switch',
      help: 'also start Prometheus, node_exporter and Grafana, if they are installed',
    },
    { name: 'smoke', type: 'switch', help: 'inject faults, check the answers, and exit with the verdict' },
    JSON_FLAG,
  ],
  exits: [EXIT.no],
  exitNotes: ['1 with --smoke: a promise was broken, or the lab could not run.'],
  examples: ['bramble lab', 'bramble lab --smoke', 'bramble lab --dir ./lab --no-workload'],
  async run(context) {
    const { runLab } = await import('./run-lab.ts');
    return runLab(context);
  },
};
