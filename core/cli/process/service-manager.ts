/**
 * Tells systemd about this process (sd_notify(3)): that it is ready, that it stops and, for a unit with WatchdogSec,
 * that it still works. Node has no unix datagram sockets, so the program `systemd-notify` sends the message. Therefore
 * the unit needs NotifyAccess=all.
 *
 * Invariant: this process says "still works" only after a check of what a restart could repair. The check does not need
 * a quorum. If the network cuts the cluster in two, systemd must not restart the servers as well.
 */

import { execFile } from 'node:child_process';
import process from 'node:process';
import type { Logger } from '../../base/ports.ts';

export interface ServiceManager {
  /**
   * Says that the process is ready. From then on, `check` is called several times in each period of the watchdog. It
   * resolves to what is wrong, or to null.
   */
  ready(check: () => Promise<string | null>): void;
  stopping(): void;
}

/** One successful check in a period is enough, so the process has three chances. */
const CHECKS_A_PERIOD = 3;

/** Does nothing if no service manager listens. */
export function serviceManager(
  logger: Logger,
  environment: Readonly<Record<string, string | undefined>> = process.env,
): ServiceManager {
  if ((environment.NOTIFY_SOCKET ?? '') === '') return { ready() {}, stopping() {} };
  const periodMs = Number(environment.WATCHDOG_USEC ?? '0') / 1_000;
  let timer: NodeJS.Timeout | null = null;
  let checking = false;

  function tell(message: string): void {
    execFile('systemd-notify', [message], (error) => {
      if (error !== null) logger.log('warn', `Cannot tell systemd ${message}: ${error.message}`);
    });
  }
  async function checkNow(check: () => Promise<string | null>): Promise<void> {
    if (checking) return;
    checking = true;
    try {
      const problem = await check();
      if (problem === null) tell('WATCHDOG=1');
      else logger.log('error', `The check of this process by itself failed: ${problem}`);
    } finally {
      checking = false;
    }
  }
  return {
    ready(check) {
      tell('READY=1');
      if (periodMs > 0) timer = setInterval(() => void checkNow(check), periodMs / CHECKS_A_PERIOD);
    },
    stopping() {
      if (timer !== null) clearInterval(timer);
      tell('STOPPING=1');
    },
  };
}
