/**
 * The playground's page as a single binary carries it. Every server and every command loads this file, so it is small,
 * and the page stays unread in the program's text until the agent is asked for it.
 */

/** Returns the page, zipped and in base64. */
type Carried = () => string;

let carried: Carried | null = null;

/** Called at the start of a program that carries the page. */
export function carryPlayground(page: Carried): void {
  carried = page;
}

/** The zipped page; null in a checkout. */
export function carriedPlayground(): Uint8Array | null {
  return carried === null ? null : Buffer.from(carried(), 'base64');
}
