/**
 * Keeps a unit within a lease, without depending on this process. The lease is a folder in /run, which has:
 *
 * - `held-by-this-node`, without which the unit's guard skips every start;
 * - `times`: the uptimes, in hundredths of a second, at which the unit must be stopped and killed;
 * - `check`, which the guard also runs, because systemd may skip conditions when `Restart=` applies;
 * - `fuse`, which stops and kills the unit at those times, or as soon as this process dies.
 *
 * The fuse is a transient unit, so that neither freezing nor killing bramble's cgroup reaches it.
 *
 * Invariant: `held-by-this-node` exists only while the fuse runs, and a renewal never recreates it.
 */

import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import process from 'node:process';
import { nodeClock } from '../../core/node/clock.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { type JobLease, stopTimes } from '../job/watch-protocol.ts';
import { SYSTEMCTL_TIMEOUT_MS, systemctl, UnitError } from './unit-state.ts';

const HELD = 'held-by-this-node';

/** `left_until NAME` sets `left` to the seconds until that time, and fails if it has passed. */
const CLOCK = `left_until() {
  # shellcheck disable=SC2034 # The next line gets one of these names as $1.
  read -r stop_at kill_at <./times && read -r up _ </proc/uptime || return 1
  ticks=$(($1 - \${up%.*}\${up#*.}))
  # shellcheck disable=SC2034 # Only the fuse reads it.
  left=$((ticks / 100)).$((ticks / 10 % 10))$((ticks % 10))
  [ $ticks -gt 0 ]
}`;

export const CHECK = `${CLOCK}
cd "\${0%/*}" && [ -e ${HELD} ] && left_until stop_at && exit
echo "Not starting, because this node does not hold bramble's lease."
exit 1
`;

/** It follows `AdoptedUnit.stop`. A save may have paused the service, which would make its stop command hang. */
export const FUSE = `${CLOCK}
while [ -d "/proc/$HOLDER" ] && left_until stop_at; do timeout "$left" tail --pid="$HOLDER" -f /dev/null; done
rm -f ${HELD}
echo "Stopping $UNIT, because bramble has not renewed its lease."
[ -z "$UNWATCHED" ] || dd if=/dev/null of="$UNWATCHED" conv=excl,fsync 2>/dev/null &
processes() { find "$CGROUP" -name cgroup.procs -exec cat {} + 2>/dev/null; }
stop_within() { timeout "$1" systemctl stop --quiet --job-mode=ignore-dependencies "$UNIT"; }
# shellcheck disable=SC2046 # Each process id is an argument.
kill -CONT $(processes) 2>/dev/null
grep -qs 1 "$CGROUP/cgroup.freeze" && left_until kill_at && timeout "$left" systemctl thaw "$UNIT"
systemctl stop --quiet --no-block "$UNIT" &
while left_until kill_at && ! stop_within "$left"; do sleep 0.02; done
# shellcheck disable=SC2046 # Each process id is an argument.
left_until kill_at && kill $(processes) 2>/dev/null
while left_until kill_at && [ -n "$(processes)" ]; do sleep 0.02; done
kill_all() { [ ! -d "$CGROUP" ] || echo 1 >"$CGROUP/cgroup.kill" || systemctl kill --signal=KILL "$UNIT"; }
until kill_all; stop_within 1 || [ ! -d "$CGROUP" ]; do sleep 0.02; done
kill_all
wait
`;

const folderOf = (id: string): string => `/run/bramble-leases/${id}`;

/** The lines with which a unit's drop-in requires the lease. */
export const leaseConditions = (id: string): string[] => [
  '[Unit]',
  `ConditionPathExists=${folderOf(id)}/${HELD}`,
  '',
  '[Service]',
  `ExecCondition=+/bin/sh ${folderOf(id)}/check`,
];

export const requiresLease = (id: string, execCondition: string): boolean =>
  execCondition.includes(`${folderOf(id)}/check`);

export class UnitLease {
  readonly #id: string;
  readonly #folder: string;
  readonly #fuse: string;

  /** `id` is the unit's full name. */
  constructor(id: string) {
    this.#id = id;
    this.#folder = folderOf(id);
    this.#fuse = `lease-of-${id.replace('@', ':')}`;
  }

  /** False once the fuse has acted. */
  get isHeld(): boolean {
    return existsSync(`${this.#folder}/${HELD}`);
  }

  /** Starts the fuse. It creates `unwatchedFile` if it has to stop the unit. */
  async arm(lease: JobLease, cgroupFolder: string, unwatchedFile = ''): Promise<void> {
    mkdirSync(this.#folder, { recursive: true, mode: 0o700 });
    this.#write('check', CHECK);
    this.#write('fuse', FUSE);
    this.renew(lease);
    const variables = { UNIT: this.#id, HOLDER: process.pid, CGROUP: cgroupFolder, UNWATCHED: unwatchedFile };
    const properties = [
      ...[`Description=Stops ${this.#id} before its lease ends`, `WorkingDirectory=${this.#folder}`],
      // It must outlast bramble in a shutdown, and act in time on a busy node.
      ...['DefaultDependencies=no', 'IgnoreOnIsolate=yes', 'OOMScoreAdjust=-1000', 'CPUWeight=1000'],
      ...['Type=exec', 'Restart=on-failure', 'StartLimitIntervalSec=0'],
    ];
    const args = [
      ...['--quiet', '--collect', `--unit=${this.#fuse}`],
      ...properties.map((property) => `--property=${property}`),
      ...Object.entries(variables).map(([name, value]) => `--setenv=${name}=${value}`),
    ];
    const { problem } = await tryTool('systemd-run', [...args, '/bin/sh', 'fuse'], SYSTEMCTL_TIMEOUT_MS);
    if (problem !== null) throw new UnitError(`systemd-run failed: ${problem}`);
  }

  async isArmed(): Promise<boolean> {
    try {
      const events = readFileSync(`/sys/fs/cgroup/system.slice/${this.#fuse}/cgroup.events`, 'latin1');
      if (events.includes('populated 1')) return true;
    } catch {
      // Only systemd knows whether it has stopped, is restarting, or is in another slice.
    }
    const state = await systemctl('show', '--property=ActiveState', '--value', this.#fuse);
    return state.startsWith('activ');
  }

  /** Lets the unit start. */
  grant(): void {
    this.#write(HELD, '');
  }

  renew({ ttlMs, graceMs = null, deadlineMs }: JobLease): void {
    const { terminateAtMs, killAtMs } = stopTimes({ ttlMs, graceMs, deadlineMs, stopRequestedAtMs: null });
    // In this order, a stall between the two readings makes the times earlier.
    const offsetMs = uptime() * 1_000 - nodeClock.now();
    const ticks = [terminateAtMs, killAtMs].map((atMs) => Math.floor((atMs + offsetMs) / 10));
    this.#write('times', `${ticks.join(' ')}\n`);
  }

  withdraw(): void {
    rmSync(`${this.#folder}/${HELD}`, { force: true });
  }

  /** Call this only when the unit has no process. It also ends the fuse of an earlier bramble process. */
  async disarm(): Promise<void> {
    if (!existsSync(this.#folder)) return;
    this.withdraw();
    await tryTool('systemctl', ['stop', this.#fuse], SYSTEMCTL_TIMEOUT_MS);
    rmSync(this.#folder, { recursive: true, force: true });
  }

  #write(name: string, text: string): void {
    writeFileSync(`${this.#folder}/draft`, text, { mode: 0o600 });
    renameSync(`${this.#folder}/draft`, `${this.#folder}/${name}`);
  }
}
