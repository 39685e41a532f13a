/** Assembles the life cycle of `elect` and `vip` from a command line, with the real folder and program. */

import { hash } from 'node:crypto';
import { hostname } from 'node:os';
import process from 'node:process';
import { inspect } from 'node:util';
import { escapeControls } from '../../core/base/printable.ts';
import type { Client } from '../../core/index.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import { readContainer } from '../container/container-flags.ts';
import { type Health, monitorHealth, runCheck } from '../health/health.ts';
import { writeUnitFile } from '../health/health-file.ts';
import { withoutChain } from '../job/inherited-tokens.ts';
import { readUnit } from '../job/unit-flag.ts';
import { assemble, type Role } from '../life-cycle/assemble.ts';
import type { Candidate } from '../life-cycle/candidate.ts';
import type { Stop } from '../life-cycle/machine.ts';
import { readHolderMark } from '../life-cycle/precedence.ts';
import type { ProbeOptions } from '../life-cycle/probe.ts';
import type { Site } from '../life-cycle/resource.ts';
import { stoppedWaiting } from '../lock/acquire.ts';
import { aliasOf } from '../records/names.ts';
import { describeFlags, reportSetUp } from '../set-up/local-set-up.ts';
import type { Supervisor } from '../supervisor/supervisor.ts';
import { openLocalLinks } from './local-links.ts';
import { OwnUnit } from './own-unit.ts';
import { openRescueOrder } from './rescue-order.ts';
import type { ServiceOptions } from './service-flags.ts';
import { StateLog } from './state-log.ts';
import { SupervisedProgram } from './supervised-program.ts';

type Folders = typeof import('../folder/disk-store.ts');

/** bramble cannot tell which folder a unit uses, but a package uses the same one on every node. */
async function warnOfOtherFolder(site: Site, path: string): Promise<void> {
  const mark = await readHolderMark(site).catch(() => null);
  if (mark !== null && mark.node !== site.node && mark.path !== path)
    site.warn(
      `Warning: --folder is ${path} here, but ${escapeControls(`${mark.path} on ${mark.node}`)}. Unless the service uses that folder here, it will start without its files.`,
    );
}

export class Service {
  /** This node's name. */
  readonly node: string;
  /** Null without CMD or a container, and before `createCandidate`. */
  program: SupervisedProgram | null = null;
  readonly #context: Context;
  readonly #name: string;
  readonly #options: ServiceOptions;
  readonly #health: Health;
  readonly #folders: Folders | null;
  /** That of the check and the probe. Like CMD, they outlive the job that has started the service. */
  readonly #environment = withoutChain(process.env);
  #lastDefect = '';

  private constructor(context: Context, name: string, options: ServiceOptions, folders: Folders | null) {
    this.#context = context;
    this.#name = name;
    this.#options = options;
    this.#folders = folders;
    this.node = context.settings.text('client-name') ?? hostname();
    this.#health = monitorHealth(context, options.check, this.#environment);
    // Outside a unit, cron would mail it, with any password in it.
    if (options.probe !== null && context.environment.BRAMBLE_UNIT !== undefined)
      notice(context, `Probe: ${options.probe.command}`);
    if (options.primaryName !== undefined) writeUnitFile(context, 'with', options.primaryName);
    const { preferredNode: preferred } = options;
    if (preferred !== null)
      notice(
        context,
        `Preferred node: ${preferred.name} (${preferred.isThisNode ? 'this node' : `this is ${this.node}`})`,
      );
  }

  /** Does what needs no cluster. `name` is the lock's. */
  static async open(context: Context, name: string, options: ServiceOptions): Promise<Service> {
    if (options.folder === null) return new Service(context, name, options, null);
    // A standby must show a wrong path now, not at a takeover.
    (await import('../folder/open-folder.ts')).openFolder(context, options.folder);
    return new Service(context, name, options, await import('../folder/disk-store.ts'));
  }

  /** `variables` returns those that CMD receives besides the lock's. */
  createCandidate(
    client: Client,
    supervisor: Supervisor | null,
    role: Role,
    variables: () => Record<string, string> = () => ({}),
  ): Candidate {
    const context = this.#context;
    const options = this.#options;
    const { ttlMs, folder, graceMs, stopSignal } = options;
    const site: Site = {
      client,
      name: this.#name,
      node: this.node,
      ttlMs,
      warn: context.output.message,
      notice: (text) => notice(context, text),
      onDefect: (error) => this.#logDefect(error),
    };
    if (folder !== null && readUnit(context) !== null) void warnOfOtherFolder(site, folder.path);
    const store =
      folder &&
      supervisor &&
      this.#folders &&
      new this.#folders.DiskStore(context, site, folder, supervisor.job);
    const runOptions = () => ({
      graceMs,
      stopSignal,
      unwatchedFile: store?.unwatchedFile,
      variables: variables(),
    });
    this.program =
      supervisor &&
      new SupervisedProgram({ context, client, supervisor, folder: folder?.path ?? null, runOptions });
    const unitName = context.environment.BRAMBLE_UNIT;
    const unit = unitName === undefined ? null : new OwnUnit(unitName, folder?.path);
    const settings = [
      context.child,
      supervisor?.program,
      folder,
      describeFlags(context),
      unit?.settingsChangedAt,
    ];
    const observers = [
      ...role.observers,
      ...(this.program === null ? [] : [this.program]),
      new StateLog(context),
      reportSetUp(context, site, unit, supervisor?.job ?? null),
    ];
    const candidate = assemble(
      site,
      { ...role, observers },
      {
        health: this.#health,
        probe: this.#createProbe(variables),
        preferredNode: options.preferredNode,
        folder: store &&
          folder && { store, intervalMs: folder.intervalMs, holderWaitMs: options.holderWaitMs },
        program: this.program,
        alias: aliasOf(readUnit(context) ?? readContainer(context)),
        graceMs,
        stopTimeoutMs: options.stopTimeoutMs,
        settingsId: hash('sha256', JSON.stringify(settings)).slice(0, 4),
        unit,
        links: openLocalLinks(context),
        primaryName: options.primaryName,
        rescueOrder: unit && openRescueOrder(site, options.findAddressObstacle),
      },
    );
    supervisor?.allSignals.setHandler((signal) => candidate.signal(signal));
    supervisor?.allSignals.dispatchUnhandled();
    return candidate;
  }

  #createProbe(variables: () => Record<string, string>): ProbeOptions | null {
    const { probe } = this.#options;
    if (probe === null) return null;
    return {
      ...probe,
      // It is too short to confirm a guess of a password in the command.
      id: hash('sha256', JSON.stringify(probe)).slice(0, 4),
      run: (signal) =>
        runCheck(probe, this.#context.folder, signal, { ...this.#environment, ...variables() }),
    };
  }

  /** A poll would repeat the same error several times per second. */
  #logDefect(error: unknown): void {
    if (String(error) === this.#lastDefect) return;
    this.#lastDefect = String(error);
    this.#context.output.message(
      `Warning: bramble continues after an internal error. Please report it: ${inspect(error)}`,
    );
  }

  /** Returns the program's exit code, or throws whatever else has ended the process. */
  exitCode({ error, signal, hasRun }: Stop, supervisor: Supervisor | null): number {
    const exitCode = this.program?.exitCode ?? null;
    if (exitCode !== null) return exitCode;
    if (signal === null) throw error;
    throw hasRun && supervisor !== null ? supervisor.interrupted.reason : stoppedWaiting(this.#name, signal);
  }
}
