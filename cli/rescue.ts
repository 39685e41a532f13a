/** `bramble failover rescue`: checks that the service can run nowhere else, installs its newest files, and orders the rescue. */

import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { isOutage, outlastOutage } from '../core/client/request/retry.ts';
import type { Client } from '../core/index.ts';
import { withClient } from '../host/connection/client.ts';
import { readShortLines } from '../host/io/lines.ts';
import { notice, print } from '../host/io/report.ts';
import type { Context } from '../host/parsing/command.ts';
import { CommandError, EXIT } from '../host/process/exit.ts';
import { runTool, tryTool } from '../host/process/system-tool.ts';
import { findRescueFiles, hasSaveOnServer, type RescueFiles } from '../node-manager/backup/rescue-files.ts';
import { NO_MAJORITY_MS } from '../service-manager/life-cycle/timeouts.ts';
import { spellingOf } from '../service-manager/records/groups.ts';
import {
  findOtherRescue,
  hasRescueOrder,
  removeRescueOrder,
  writeRescueOrder,
} from '../service-manager/service/rescue-order.ts';
import { instanceOf, readUnitState } from '../service-manager/systemd/unit-state.ts';
import { type Description, lockOfUnit, unitName } from '../service-manager/units/description.ts';
import { findUnit } from '../service-manager/units/find-unit.ts';
import { enabledUnits, isEnabled, readDescription } from '../service-manager/units/installed.ts';
import { readProperty } from '../service-manager/units/plan-facts.ts';
import { requireDescription } from '../service-manager/units/show.ts';
import { findUnitOwners } from '../service-manager/units/unit-container.ts';
import { findAddressObstacle } from '../service-manager/vip/network.ts';

const POLL_MS = 500;
/** The service counts as started once it has run for this many polls. */
const STEADY_POLLS = 4;
const START_MS_MAX = 120_000;

const refusal = ({ name }: Description, reason: string): CommandError =>
  new CommandError(`Cannot rescue ${name}: ${reason}`, EXIT.no);

const endCommand = ({ name }: Description): string => `sudo bramble failover rescue ${name} --end`;

const readState = async ({ template, name }: Description): Promise<string> =>
  (await readFile(`/run/bramble-${template}/${name}/state`, 'utf8').catch(() => '')).trim();

export async function runRescue(context: Context, word: string): Promise<number> {
  const service = requireDescription(context, findUnit({ template: 'failover', name: word }));
  const { name } = service;
  if (context.settings.switch('end')) await endRescue(context, service);
  else if ((await readState(service)) === 'rescuing')
    await print(
      context,
      { name, isRescuing: true, files: null },
      `This node is already rescuing ${name}. To end that, run: ${endCommand(service)}`,
    );
  else await withClient(context, (client) => rescue(context, client, service), { endless: true });
  return EXIT.fine;
}

async function rescue(context: Context, client: Client, service: Description): Promise<void> {
  const [{ name, folder }, lock] = [service, lockOfUnit(service)];
  if (!isEnabled(service))
    throw refusal(
      service,
      `it is disabled on this node. First run: sudo systemctl enable ${unitName(service)}`,
    );
  await requireRescuedPrimary(service);
  notice(context, 'Checking that no majority responds, and that no other node runs the service.');
  await requireAlone(client, service);
  if (folder === null && (await hasSaveOnServer(lock)))
    throw refusal(
      service,
      `it has a save, but this node lacks --folder, and would run it with old files. Use another node, or first run: sudo bramble ${service.template} set ${name} --folder DIR`,
    );
  const files = folder && (await findRescueFiles(context, lock, folder, await findUnitOwners(lock)));
  try {
    for (const warning of files?.warnings ?? []) context.output.message(`Warning: ${warning}.`);
    context.output.message(
      `A rescue runs ${name} here without its lock${files === null ? '' : `, with ${files.description}`}. Be sure that the other nodes are off or broken. If they are only cut off from this one, the service runs twice, and one side’s changes are later set aside.`,
    );
    if (!context.settings.switch('yes')) {
      if (!(await ask(context)))
        throw refusal(service, 'you have not confirmed it. Answer yes, or pass --yes');
      await requireAlone(client, service);
    }
    await order(context, service, files);
  } finally {
    await files?.close();
  }
  await untilRunning(service);
  const isRescuing = hasRescueOrder(lock);
  const lines = [
    `${name} runs on this node${files === null ? '' : `, with ${files.description}`}.`,
    `${files === null ? 'The rescue ends by itself once' : 'Only this node has its changes, which are saved as soon as'} a majority responds. To end the rescue earlier, run: ${endCommand(service)}`,
  ];
  const result = { name, isRescuing, files: files && { origin: files.origin, savedAt: files.savedAt } };
  await print(
    context,
    result,
    isRescuing ? lines.join('\n') : 'A majority responds again, so the rescue has ended. See bramble status.',
  );
}

async function requireRescuedPrimary(service: Description): Promise<void> {
  const word = service.settings.with;
  if (word === undefined) return;
  const primary = enabledUnits()
    .filter(({ template }) => template !== 'work')
    .map(readDescription)
    .find(({ name, unit, container }) =>
      [name, unit, container].some((each) => each && spellingOf(each) === spellingOf(word)),
    );
  if (primary === undefined)
    throw refusal(service, `it runs only with ${word}, which is not enabled on this node`);
  if ((await readState(primary)) !== 'rescuing')
    throw refusal(
      service,
      `it runs only with ${word}. First run: sudo bramble failover rescue ${primary.name}`,
    );
}

async function requireAlone(client: Client, service: Description): Promise<void> {
  const lock = lockOfUnit(service);
  const responds = outlastOutage(client.clock, () => client.locks.find(lock), {
    waitMs: NO_MAJORITY_MS,
  }).then(
    () => true,
    (error: unknown) => (isOutage(error) ? false : Promise.reject(error)),
  );
  const [hasMajority, otherRescue] = await Promise.all([
    Promise.race([responds, sleep(NO_MAJORITY_MS, false, { ref: false })]),
    findOtherRescue(client, lock),
  ]);
  if (hasMajority)
    throw refusal(
      service,
      'a majority of the servers responds, so the service fails over by itself. If it does not, bramble status says why',
    );
  const obstacle =
    otherRescue ??
    (service.template === 'vip'
      ? await findAddressObstacle(service.name, service.settings.interface ?? null)
      : null);
  if (obstacle !== null) throw refusal(service, obstacle);
}

async function ask({ output, stdin }: Context): Promise<boolean> {
  output.message('Rescue the service on this node? [y/N]');
  for await (const line of readShortLines(stdin())) return /^y(es)?$/i.test(line);
  return false;
}

/** The unit is down meanwhile, so that it cannot take the folder over if a majority returns. */
async function order(context: Context, service: Description, files: RescueFiles | null): Promise<void> {
  const user = (await readProperty(service, 'User')) || 'root';
  await runTool('systemctl', 'stop', unitName(service));
  try {
    const copy = await files?.install();
    if (copy) notice(context, `This node’s former files are in ${copy}.`);
    await writeRescueOrder(lockOfUnit(service), user, {
      startedAt: Date.now(),
      source: files?.description ?? null,
    });
  } finally {
    await tryTool('systemctl', ['start', unitName(service)]);
  }
}

/** Also returns if the rescue has already ended. */
async function untilRunning(service: Description): Promise<void> {
  const run = await readProperty(service, 'InvocationID');
  const deadline = performance.now() + START_MS_MAX;
  for (let polls = 0; polls < STEADY_POLLS && hasRescueOrder(lockOfUnit(service)); await sleep(POLL_MS)) {
    const isRunning =
      (await readState(service)) === 'rescuing' &&
      (service.unit === null || instanceOf(await readUnitState(service.unit)) !== null);
    polls = isRunning ? polls + 1 : 0;
    if (performance.now() > deadline || (await readProperty(service, 'InvocationID')) !== run)
      throw refusal(
        service,
        `the service has not started yet, and its unit keeps trying. For the cause, run: journalctl -u ${unitName(service)}. To give up, run: ${endCommand(service)}`,
      );
  }
}

async function endRescue(context: Context, service: Description): Promise<void> {
  const [{ name, folder }, lock] = [service, lockOfUnit(service)];
  const result = { name, isRescuing: false, files: null };
  if (!hasRescueOrder(lock) && (await readState(service)) !== 'rescuing')
    return print(context, result, `This node is not rescuing ${name}.`);
  removeRescueOrder(lock);
  await runTool('systemctl', 'try-restart', unitName(service));
  const files =
    folder &&
    ` Its files stay in ${folder.path}. If another node takes over, bramble status reports them as newer files.`;
  await print(
    context,
    result,
    `The rescue has ended, and ${name} is down until a majority responds.${files ?? ''}`,
  );
}
