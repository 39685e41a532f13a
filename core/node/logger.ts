/**
 * The logger port. Each line on stderr is one JSON object: `{"level","message","node",…}`.
 *
 * journald adds the time itself. For journald each line begins with its priority (sd-daemon(3)), so that
 * `journalctl -p warning` works. Elsewhere each line ends with a `time` field, in UTC.
 */

import { fstatSync } from 'node:fs';
import process from 'node:process';
import type { LogFields, Logger, LogLevel } from '../base/ports.ts';
import { escapeControls } from '../base/printable.ts';

const LEVELS: readonly LogLevel[] = ['debug', 'info', 'warn', 'error'];
const PRIORITIES: Readonly<Record<LogLevel, string>> = {
  debug: '<7>',
  info: '<6>',
  warn: '<4>',
  error: '<3>',
};

export function createLogger(options: {
  node: string;
  /** Lines below this level are not written. */
  levelMin?: LogLevel;
  /** Writes one line, which includes its newline. The default writes to stderr. */
  write?: (line: string) => void;
  /** True if journald reads the lines. By default the logger finds this out from stderr. */
  journal?: boolean;
  /** The source of the `time` field. The default is the wall clock, or none if `write` is given. */
  now?: () => Date;
}): Logger {
  const levelMinIndex = LEVELS.indexOf(options.levelMin ?? 'info');
  const write = options.write ?? ((line: string) => process.stderr.write(line));
  const journal = options.journal ?? (options.write === undefined && isJournal(2));
  const now = options.now ?? (options.write === undefined ? () => new Date() : null);
  return {
    log(level: LogLevel, message: string, fields: LogFields = {}) {
      if (LEVELS.indexOf(level) < levelMinIndex) return;
      const line = { level, message, node: options.node };
      const time = journal || now === null ? {} : { time: now().toISOString() };
      // `line` is spread twice: its fields come first, and no field of the same name replaces them.
      const json = JSON.stringify({ ...line, ...fields, ...line, ...time });
      // JSON.stringify leaves C1 and bidirectional controls as they are.
      write(`${journal ? PRIORITIES[level] : ''}${escapeControls(json)}\n`);
    },
  };
}

/**
 * Returns true if the descriptor is connected to journald. JOURNAL_STREAM alone does not prove it, because a child
 * process inherits the variable even if its output is redirected.
 */
export function isJournal(descriptor: number): boolean {
  const stream = process.env.JOURNAL_STREAM;
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor);
  return stream === `${dev}:${ino}`;
}
