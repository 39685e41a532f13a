/**
 * Runs a health check once, as an instance of `bramble-vip@` or `bramble-failover@` would.
 *
 * A temporary unit has the instance's own [Service] settings, including the owner's drop-ins, with another ExecStart.
 * systemd itself therefore reads the variables and builds the sandbox.
 */

import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import process from 'node:process';
import { thisNode } from '../../host/installation/node-config.ts';
import { requireRoot } from '../../host/installation/units.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { onInterrupt } from '../../host/process/interrupt.ts';
import { runTool, tryTool } from '../../host/process/system-tool.ts';
import { resolveService } from '../status/aliases.ts';
import { readUnitNames } from '../status/units.ts';

/** What the hidden command `run-check` prints. */
export interface CheckResult {
  /** Null if no check is set. */
  readonly check: string | null;
  /** Null if the check passed. */
  readonly problem: string | null;
}

/** Settings that would act on the running instance, or change how the temporary unit starts and ends. */
const CLEARED = [
  ...['ExecCondition', 'ExecStartPre', 'ExecStart', 'ExecStartPost', 'ExecStop', 'ExecStopPost'],
  ...['RuntimeDirectory', 'PIDFile', 'RestartForceExitStatus'],
];

/** `name` is an address, the name of a failover service, its unit's name, or an alias. */
export async function checkInUnit(context: Context, name: string): Promise<CheckResult & { unit: string }> {
  requireRoot(context);
  const [, template, word = ''] = /^(?:bramble-(vip|failover)@)?(.*?)(?:\.service)?$/s.exec(name) ?? [];
  const isOwnName = template !== undefined || thisNode.has(`failover/${word}.env`);
  const service = resolveService(word, isOwnName ? [] : await readUnitNames());
  const instance = service.name;
  const kind = template ?? (service.kind === 'address' ? 'vip' : 'failover');
  const unit = `bramble-${kind}@${instance}.service`;
  const file = `${kind}/${instance}.env` as const;
  if (!/^[\w.:-]+$/.test(instance) || (kind === 'failover' && !thisNode.has(file)))
    throw badConfiguration(
      `Cannot check ${JSON.stringify(name)}: it is no IPv4 address, and ${thisNode.path(file)} does not exist`,
    );
  const copy = `bramble-check-${process.pid}@${instance}.service`;
  const paths = { unit: `/run/systemd/system/${copy}`, output: `/run/bramble-check-${process.pid}.out` };
  const cleanUp = async (): Promise<void> => {
    await tryTool('systemctl', ['stop', copy]);
    await tryTool('systemctl', ['reset-failed', copy]);
    for (const path of Object.values(paths)) rmSync(path, { force: true });
  };
  const interruptible = onInterrupt(cleanUp);
  try {
    const settings = [
      ...serviceSections(await runTool('systemctl', 'cat', unit)),
      ...CLEARED.map((setting) => `${setting}=`),
      ...['Type=oneshot', 'Restart=no', 'Slice=system.slice', 'ExecStart=/usr/bin/bramble run-check'],
      ...[`StandardOutput=append:${paths.output}`, 'StandardError=inherit'],
    ];
    // Either file may contain a password.
    writeFileSync(paths.output, '', { mode: 0o600 });
    writeFileSync(paths.unit, `${settings.join('\n')}\n`, { mode: 0o600 });
    const { problem } = await tryTool('systemctl', ['start', copy]);
    const output = readFileSync(paths.output, 'utf8').trim();
    if (problem === null)
      return { unit, ...(JSON.parse(output.split('\n').at(-1) as string) as CheckResult) };
    const cause = output || `systemd could not start it; see journalctl -u ${copy}`;
    throw new CommandError(`Cannot run the check of ${unit}: ${cause}`, EXIT.no);
  } finally {
    interruptible.stop();
    await cleanUp();
  }
}

function serviceSections(unitFiles: string): string[] {
  return unitFiles.split(/^\s*(?=\[\w+\]\s*$)/m).filter((section) => section.startsWith('[Service]'));
}
