/** The hidden commands that the playbooks and the package's scripts run on a node. */

import { existsSync } from 'node:fs';
import { parseJson } from '../../core/base/json.ts';
import { USER_FILE_BYTES_MAX } from '../../core/base/limits.ts';
import { decodeText } from '../../core/base/text.ts';
import { CLIENT_COMMAND, withClient } from '../../host/connection/client.ts';
import { readInput } from '../../host/io/input.ts';
import type { Command, Context } from '../../host/parsing/command.ts';
import { fromFolder } from '../../host/parsing/paths.ts';
import { badConfiguration, EXIT, wrongUsage } from '../../host/process/exit.ts';
import type { Facts } from '../../service-manager/status/facts.ts';
import type { Declaration } from '../../service-manager/units/apply.ts';

async function requireRoot(context: Context): Promise<void> {
  (await import('../../host/installation/units.ts')).requireRoot(context);
}

/** An integer that a number cannot hold stays a string, such as an ID in `environment`. */
export const parseDeclaration = (text: string): Declaration =>
  JSON.parse(text, (_key, value: unknown, { source = '' }: { source?: string } = {}) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? source : value,
  );

async function readDeclaration(context: Context): Promise<Declaration> {
  await requireRoot(context);
  const bytes = await readInput(context, USER_FILE_BYTES_MAX);
  try {
    if (bytes.length > USER_FILE_BYTES_MAX) throw new Error('it is larger than 16 MiB');
    const text = decodeText(bytes);
    // This checks the limits, and its errors quote no password.
    parseJson(text, () => {});
    return parseDeclaration(text);
  } catch (error) {
    throw wrongUsage(`Cannot read the declaration on stdin: ${(error as Error).message}`);
  }
}

const UNIT_FACTS: Command = {
  ...CLIENT_COMMAND,
  words: ['unit-facts'],
  hidden: true,
  summary: 'Print the state of this node’s addresses, services and workers as JSON',
  details: ['The playbooks run this command before and after they restart a unit.'],
  flags: [
    {
      name: 'rows',
      type: 'switch',
      help: 'add each service’s row in status, if the cluster responds',
      isFlagOnly: true,
    },
    ...CLIENT_COMMAND.flags,
  ],
  examples: ['bramble unit-facts --rows'],
  async run(context) {
    await requireRoot(context);
    const { describeMissing, readServiceFacts } = await import('../../service-manager/status/summary.ts');
    const { readUnitFacts } = await import('../../service-manager/units/unit-facts.ts');
    let cluster: Facts | null = null;
    // A playbook also needs the node's own facts when it repairs the cluster.
    if (context.settings.switch('rows'))
      await withClient(context, async (client) => {
        cluster = await readServiceFacts(client, await client.status());
        const missing = describeMissing(cluster);
        if (missing !== null) context.output.message(missing);
      }).catch(({ message }: Error) => context.output.message(message));
    await context.output.json(await readUnitFacts(cluster));
    return EXIT.fine;
  },
};

/** Why the unit of this address would exit at its start on this node, or null. */
async function findObstacle({ vip }: Declaration, address: string): Promise<string | null> {
  const { textOf } = await import('../../service-manager/units/entry.ts');
  const { chooseInterface, listLinks } = await import('../../service-manager/vip/network.ts');
  const entry = vip.find((each) => textOf(each.address) === address);
  if (entry === undefined) return null;
  const [links, device] = [await listLinks(), textOf(entry.interface) || null];
  try {
    if (chooseInterface(links, address, device) !== null) return null;
    return `${device === null ? 'No interface is' : `The interface ${device} is not`} connected to the subnet of ${address}.`;
  } catch (error) {
    return `${(error as Error).message}.`;
  }
}

/** An address may be declared before its program is installed, so that is no refusal. Says what is missing, or null. */
async function findMissingProgram({ vip }: Declaration, address: string): Promise<string | null> {
  const { splitCommandLine } = await import('../../host/installation/environment-file.ts');
  const { textOf } = await import('../../service-manager/units/entry.ts');
  const { requireProgram } = await import('../../service-manager/units/inspection.ts');
  const entry = vip.find((each) => textOf(each.address) === address);
  try {
    const [program] = splitCommandLine(textOf(entry?.command));
    if (program !== undefined) requireProgram(program, address);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}

const PLAN_UNITS: Command = {
  words: ['plan-units'],
  family: 'local',
  hidden: true,
  summary: 'Print what an inventory would change on this node as JSON',
  details: ['site.yml runs this command, and passes all the node’s entries as JSON on stdin.'],
  positionals: [],
  flags: [],
  examples: ['bramble plan-units'],
  async run(context) {
    const declaration = { ...(await readDeclaration(context)), isDryRun: true, listsRemovals: true };
    const { applyDeclaration } = await import('../../service-manager/units/apply.ts');
    // The changed values may be passwords, and Ansible may log this output.
    const plans = (await applyDeclaration(context, declaration)).map(async ({ changes, ...plan }) => ({
      ...plan,
      missing: plan.template === 'vip' ? await findMissingProgram(declaration, plan.name) : null,
      obstacle: plan.lacksFolder
        ? 'The service has a save, but the entry has no "folder".'
        : plan.template === 'vip'
          ? await findObstacle(declaration, plan.name)
          : null,
    }));
    await context.output.json(await Promise.all(plans));
    return EXIT.fine;
  },
};

const APPLY_UNITS: Command = {
  words: ['apply-units'],
  family: 'local',
  hidden: true,
  summary: 'Set up the units that an inventory declares',
  details: ['site.yml runs this command, and passes the node’s entries as JSON on stdin.'],
  positionals: [],
  flags: [],
  examples: ['bramble apply-units'],
  async run(context) {
    const declaration = await readDeclaration(context);
    await context.output.json(
      await (await import('../../service-manager/units/apply.ts')).applyDeclaration(context, declaration),
    );
    return EXIT.fine;
  },
};

const RELEASE_UNITS: Command = {
  words: ['release-units'],
  family: 'local',
  hidden: true,
  summary: 'Remove the guards of adopted units that bramble no longer runs',
  details: [
    'site.yml runs this command for the lock of each unit that it has changed, and the package’s removal for all locks.',
  ],
  positionals: [{ name: 'LOCK', optional: true }],
  flags: [],
  examples: ['bramble release-units'],
  async run(context) {
    await requireRoot(context);
    const { releaseUnits } = await import('../../service-manager/units/unit-adoption.ts');
    const notes = await releaseUnits(context, context.positionals[0] ?? null);
    for (const note of notes) context.output.message(note);
    return EXIT.fine;
  },
};

const PREPARE_MOVE: Command = {
  ...CLIENT_COMMAND,
  words: ['prepare-move'],
  hidden: true,
  summary: 'Have the next standby of a service download its folder',
  details: ['The playbooks run this command before they stop the holder’s unit or reboot its node.'],
  positionals: [{ name: 'NAME' }],
  examples: ['bramble prepare-move mosquitto'],
  async run(context) {
    const { Move } = await import('../../service-manager/control/move.ts');
    const { findService } = await import('../../service-manager/service/find-service.ts');
    return withClient(
      context,
      async (client) => new Move(client, await findService(context, client)).prepareNext(),
      { endless: true },
    );
  },
};

const MAY_STOP: Command = {
  ...CLIENT_COMMAND,
  words: ['may-stop'],
  hidden: true,
  summary: 'Print what keeps a node from stopping as JSON',
  details: [
    'The playbooks run this command before they reboot or restart the node ID. MEMBERS has the member IDs of the inventory, separated by commas. Without ID, every member must be healthy.',
  ],
  positionals: [{ name: 'MEMBERS' }, { name: 'ID', optional: true }],
  exits: [EXIT.no, ...CLIENT_COMMAND.exits],
  examples: ['bramble may-stop pi1,pi2,pi3 pi2'],
  async run(context) {
    const { mayStop } = await import('../../node-manager/rolling/may-stop.ts');
    const [members = '', target = null] = context.positionals;
    return withClient(context, async (client) => {
      const verdict = mayStop(await client.status({ everyMember: true }), members.split(','), target);
      await context.output.json(verdict);
      return verdict.obstacles.length === 0 ? EXIT.fine : EXIT.no;
    });
  },
};

/** The playbooks wait a minute for a plan. */
const READ_ATTEMPTS_MAX = 4;

const PLAN_ROLLING: Command = {
  ...CLIENT_COMMAND,
  words: ['plan-rolling'],
  hidden: true,
  summary: 'Print the order of a rolling change and the moves of its services as JSON',
  details: [
    'The playbooks run this command before a rolling change, and before each turn. PENDING has the member IDs of the nodes that have yet to stop, separated by commas.',
  ],
  positionals: [{ name: 'PENDING' }],
  examples: ['bramble plan-rolling pi1,pi2,pi3'],
  async run(context) {
    const { mayStop } = await import('../../node-manager/rolling/may-stop.ts');
    const { orderNodes, placementsOf, planMoves } = await import('../../node-manager/rolling/order.ts');
    const { serviceRows } = await import('../../service-manager/status/rows.ts');
    const { describeMissing, readServiceFacts } = await import('../../service-manager/status/summary.ts');
    const pending = (context.positionals[0] as string).split(',');
    return withClient(context, async (client) => {
      const status = await client.status({ everyMember: true });
      const { leader, unhealthy } = mayStop(status, pending, null);
      let facts = await readServiceFacts(client, status);
      // A read that has timed out would look like a cluster without services.
      for (let attempts = 1; attempts < READ_ATTEMPTS_MAX && describeMissing(facts) !== null; attempts++)
        facts = await readServiceFacts(client, status);
      const missing = describeMissing(facts);
      if (missing !== null) context.output.message(missing);
      const placements = placementsOf(serviceRows({ ...facts, isRollout: true }));
      const order = orderNodes(pending, { leader, unhealthy }, placements);
      await context.output.json({ leader, unhealthy, order, moves: planMoves(placements, pending) });
    });
  },
};

const CHECK_UPGRADE: Command = {
  ...CLIENT_COMMAND,
  words: ['check-upgrade'],
  hidden: true,
  summary: 'Print what keeps this program from taking the node over as JSON',
  details: [
    'upgrade.yml runs this command from the new package, before it installs that. RELEASE is the oldest that a unit may still run.',
  ],
  positionals: [{ name: 'RELEASE' }],
  flags: [
    { name: 'stopped', type: 'switch', help: 'skip the rules that need a running cluster', isFlagOnly: true },
    ...CLIENT_COMMAND.flags,
  ],
  examples: ['bramble check-upgrade 0.16.0'],
  async run(context) {
    await requireRoot(context);
    const { checkUpgrade } = await import('../../node-manager/upgrade/check.ts');
    const options = {
      oldest: context.positionals[0] as string,
      isStopped: context.settings.switch('stopped'),
    };
    await context.output.json(await checkUpgrade(context, options));
    return EXIT.fine;
  },
};

const CONVERT_FILES: Command = {
  words: ['convert-files'],
  family: 'local',
  hidden: true,
  summary: 'Convert stored settings, keys, tokens and certificates to UTF-8',
  details: [
    'Without FILE, it converts the files in /etc/bramble and those that the settings or the units name. The package’s upgrade does that. Each original stays in the folder bramble-originals beside the file.',
  ],
  positionals: [{ name: 'FILE', optional: true, isSecretFile: true }],
  flags: [],
  exits: [EXIT.configuration],
  examples: ['bramble convert-files client.key'],
  async run(context) {
    const { convertFile, convertNodeFiles } = await import('../../node-manager/upgrade/convert-files.ts');
    const [file] = context.positionals;
    if (file !== undefined) {
      try {
        context.output.message(convertFile(fromFolder(context.folder, file)) ?? `${file} is UTF-8 already.`);
        return EXIT.fine;
      } catch (error) {
        throw badConfiguration(`Cannot convert ${file}: ${(error as Error).message}`);
      }
    }
    await requireRoot(context);
    const { CONFIG_FOLDER } = await import('../../host/installation/paths.ts');
    const { SYSTEMD_RUNS } = await import('../../host/process/stamped-cache.ts');
    const { readInstalledUnits } = await import('../../node-manager/upgrade/installed-units.ts');
    const units = await readInstalledUnits().catch(({ message }: Error) => {
      // No systemd runs while an image is built.
      if (existsSync(SYSTEMD_RUNS))
        context.output.message(`The files that the units name are not converted: ${message}`);
      return [];
    });
    for (const note of convertNodeFiles(CONFIG_FOLDER, units)) context.output.message(note);
    return EXIT.fine;
  },
};

export const PLAYBOOK_COMMANDS = [
  CONVERT_FILES,
  CHECK_UPGRADE,
  UNIT_FACTS,
  PLAN_UNITS,
  APPLY_UNITS,
  RELEASE_UNITS,
  PREPARE_MOVE,
  MAY_STOP,
  PLAN_ROLLING,
];
