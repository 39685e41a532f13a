/** `bramble service …`: service discovery. */

import { escapeControls } from '../../core/base/printable.ts';
import type { ServiceState } from '../../core/index.ts';
import { CLIENT_COMMAND, withClient } from '../../host/connection/client.ts';
import { CLIENT_NAME_FLAG } from '../../host/connection/holder-name.ts';
import { printList } from '../../host/io/report.ts';
import type { Command } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { EXIT } from '../../host/process/exit.ts';
import { CHECK_FLAGS, readCheck } from '../../service-manager/health/check-flags.ts';
import { JOB_TTL_FLAG, readTtl } from '../../service-manager/supervisor/hold-flags.ts';
import { CMD_EXIT_NOTES } from './lock.ts';

export const SERVICE_REGISTER: Command = {
  ...CLIENT_COMMAND,
  words: ['service', 'register'],
  summary: 'Register an address while CMD runs, or until Ctrl-C',
  details: [
    'ADDRESS is any non-empty string, such as 10.0.0.11:8080. Listings escape its control characters. If the node dies, the address disappears within --ttl, or twice that across a failover.',
    'An outage does not stop CMD: bramble registers the address again afterwards. CMD is terminated if bramble is killed. If the cluster is unreachable at the start, bramble says so and waits for it, unless --timeout is set.',
    'With --check, CMD starts at once, and the address is listed only while the node is healthy. A failed check does not stop CMD.',
    'On SIGTERM, SIGINT or SIGQUIT, bramble removes the address and then passes the signal to CMD, which can finish its open requests.',
  ],
  positionals: [{ name: 'NAME' }, { name: 'ADDRESS' }],
  child: 'optional',
  flags: [
    { ...JOB_TTL_FLAG, help: 'how long an unresponsive instance stays listed' },
    ...CHECK_FLAGS,
    CLIENT_NAME_FLAG,
    ...CLIENT_FLAGS,
  ],
  exitNotes: CMD_EXIT_NOTES,
  examples: ['bramble service register api 10.0.0.11:8080 -- ./api --port 8080'],
  async run(context) {
    const ttlMs = readTtl(context);
    // Imported lazily: the wrapper process (job/wrapper.ts) also loads this file, and does not need that module.
    const { runService } = await import('../recipes/run-service.ts');
    return runService(context, ttlMs, readCheck(context));
  },
};

export const SERVICE_LIST: Command = {
  ...CLIENT_COMMAND,
  words: ['service', 'list'],
  summary: 'List all registered services, or the addresses of NAME',
  details: [
    'With NAME, each line is one address, oldest first. With --json, each line is {"service","address","token"}.',
  ],
  positionals: [{ name: 'NAME', optional: true }],
  examples: ['bramble service list', 'bramble service list api'],
  async run(context) {
    const [nameFilter] = context.positionals;
    return withClient(context, async (client) => {
      await printList(context, await client.services.list(nameFilter), {
        header: nameFilter === undefined ? ['SERVICE', 'ADDRESS'] : null,
        row: ({ name, address }) =>
          (nameFilter === undefined ? [name, address] : [address]).map(escapeControls),
        json: ({ name, ...instance }) => ({ service: name, ...instance }),
        empty:
          nameFilter === undefined
            ? 'No services are registered.'
            : `Service "${nameFilter}" has no instances.`,
      });
      return EXIT.fine;
    });
  },
};

export const SERVICE_WATCH: Command = {
  ...CLIENT_COMMAND,
  words: ['service', 'watch'],
  summary: 'Print a registered service’s addresses, and each change',
  details: [
    'Runs until Ctrl-C. Each line is "instances" and the addresses, separated by tabs, or "none". After 2 s without a response from the cluster, it is "unknown".',
    'With --json, each line is {"service","type","instances":[{"address","token"}]}. type is "instances", or "unknown" without the list.',
  ],
  positionals: [{ name: 'NAME' }],
  exits: [EXIT.refused],
  examples: ['bramble service watch api --json'],
  async run(context) {
    const { output, settings } = context;
    const service = context.positionals[0] as string;
    return withClient(
      context,
      async (client) => {
        for await (const state of client.services.watch(service)) {
          if (settings.switch('json')) await output.json({ service, ...stateJson(state) });
          else await output.line(stateLine(state));
        }
        return EXIT.fine;
      },
      { endless: true, startWait: {} },
    );
  },
};

function stateJson(state: ServiceState): object {
  if (state.type === 'unknown') return state;
  return { ...state, instances: state.instances.map(({ address, token }) => ({ address, token })) };
}

function stateLine(state: ServiceState): string {
  if (state.type === 'unknown') return 'unknown';
  if (state.instances.length === 0) return 'none';
  return ['instances', ...state.instances.map(({ address }) => escapeControls(address))].join('\t');
}
