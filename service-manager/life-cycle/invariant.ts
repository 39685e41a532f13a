/**
 * Assertions for code that runs beside a service. A server exits on a failed assertion, but that would stop the
 * service here, perhaps with unsaved files. So production only logs it, whereas a simulation fails.
 */

import { AssertionError } from '../../core/base/assert.ts';

export interface DefectHandler {
  /** As in `Site`. Commands and tests have none, so a failed invariant throws there. */
  onDefect?(error: unknown): void;
}

/** The caller continues if `condition` is false, so it must not rely on the check. No input may make one fail. */
export function invariant(handler: DefectHandler, condition: boolean, message: string): void {
  if (condition) return;
  const error = new AssertionError(message);
  if (handler.onDefect === undefined) throw error;
  handler.onDefect(error);
}
