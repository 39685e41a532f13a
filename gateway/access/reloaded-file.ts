/**
 * A file that the gateway reads again when it changes.
 *
 * Invariant: if the changed file is invalid, the previous content stays in effect.
 */

import { statSync } from 'node:fs';
import type { Logger } from 'bramble';

export class ReloadedFile<Content> {
  readonly #path: string;
  readonly #companions: readonly string[];
  readonly #subject: string;
  readonly #logger: Logger;
  readonly #read: () => Content;
  /** Identifies the file's content at the last check, so that an error is logged only once. */
  #version: string;
  content: Content;

  /**
   * Throws what `read` throws. `subject` names the content in log lines, such as `tokens`. A change to one of the
   * `companions`, which `read` reads too, also causes a reload.
   */
  constructor(
    path: string,
    subject: string,
    logger: Logger,
    read: () => Content,
    companions: readonly string[] = [],
  ) {
    this.#path = path;
    this.#companions = companions;
    this.#subject = subject;
    this.#logger = logger;
    this.#read = read;
    this.#version = this.#readVersion();
    this.content = read();
  }

  /** Reloads the file if it has changed. Returns true if new content took effect. */
  reload(): boolean {
    const version = this.#readVersion();
    if (version === this.#version) return false;
    this.#version = version;
    try {
      this.content = this.#read();
      this.#logger.log('info', `Reloaded the ${this.#subject} in ${this.#path}`);
      return true;
    } catch (error) {
      this.#logger.log('error', `${(error as Error).message}; the previous ${this.#subject} stay`);
      return false;
    }
  }

  #readVersion(): string {
    return [this.#path, ...this.#companions].map(versionOf).join();
  }
}

function versionOf(path: string): string {
  try {
    const { ctimeMs, size, ino } = statSync(path);
    return `${ctimeMs} ${size} ${ino}`;
  } catch {
    return 'unreadable';
  }
}
