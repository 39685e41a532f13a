/**
 * Sends systemd notifications (sd_notify(3)): readiness, shutdown and, for a unit with WatchdogSec, watchdog
 * keep-alives. Node has no Unix datagram sockets, so `systemd-notify` sends them, and the unit needs NotifyAccess=all.
 *
 * Invariant: a keep-alive follows a health check that covers only what a restart could fix. The check needs no quorum,
 * so a network partition does not make systemd restart the servers.
 */

import { execFile } from 'node:child_process';
import process from 'node:process';
import type { Logger } from '../../core/base/ports.ts';
import { programPath } from '../../core/node/programs.ts';

export interface ServiceManager {
  /**
   * Reports readiness, then calls `check` several times per watchdog period. `check` resolves to a description of the
   * problem, or to null if the process is healthy.
   */
  ready(check: () => Promise<string | null>): void;
  stopping(): void;
}

/** One successful check in a period is enough, so the process has three chances. */
const CHECKS_PER_PERIOD = 3;

/** Returns a notifier, which does nothing unless systemd has set NOTIFY_SOCKET. */
export function serviceManager(
  logger: Logger,
  environment: Readonly<Record<string, string | undefined>> = process.env,
): ServiceManager {
  if ((environment.NOTIFY_SOCKET ?? '') === '') return { ready() {}, stopping() {} };
  const periodMs = Number(environment.WATCHDOG_USEC ?? '0') / 1_000;
  let timer: NodeJS.Timeout | null = null;
  let checking = false;

  function notify(message: string): void {
    execFile(programPath('systemd-notify'), [message], (error) => {
      if (error !== null) logger.log('warn', `Cannot send ${message} to systemd: ${error.message}`);
    });
  }
  async function checkNow(check: () => Promise<string | null>): Promise<void> {
    if (checking) return;
    checking = true;
    try {
      const problem = await check();
      if (problem === null) notify('WATCHDOG=1');
      else logger.log('error', `Health check failed: ${problem}`);
    } finally {
      checking = false;
    }
  }
  return {
    ready(check) {
      notify('READY=1');
      if (periodMs > 0) timer = setInterval(() => void checkNow(check), periodMs / CHECKS_PER_PERIOD);
    },
    stopping() {
      if (timer !== null) clearInterval(timer);
      notify('STOPPING=1');
    },
  };
}
