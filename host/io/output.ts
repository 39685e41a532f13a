/**
 * Writes a command's output: results to stdout, and everything else to stderr.
 *
 * A closed stdout (`| head`) is not a failure, but a write error (a full disk) is. `onClosed` reports which occurred.
 * The caller then ends the command, and later output is dropped. Colours appear only on a terminal, and never with
 * NO_COLOR.
 *
 * Names and values may contain terminal control characters and bidirectional controls. These are escaped in lines on a
 * terminal, and always in JSON and on stderr, which often ends up in a log. Lines in a pipe and records (`write`) are
 * data, and are written verbatim.
 */

import { escapeControls } from '../../core/base/printable.ts';

export type Colour = 'red' | 'green' | 'yellow' | 'bold' | 'dim';

export interface Output {
  readonly isTerminal: boolean;
  readonly errorIsTerminal: boolean;
  /** The width of the terminal on stdout. Null in a pipe, or if it is unknown. */
  readonly columns: number | null;
  /** Writes bytes or text exactly as given. Resolves when more may be written. */
  write(data: string | Uint8Array): Promise<void>;
  line(text: string): Promise<void>;
  /** One JSON object and a newline. */
  json(value: unknown): Promise<void>;
  /** A line on stderr. */
  message(text: string): void;
  /** Shows a line on stderr that the next one replaces; '' removes it. In a pipe it writes nothing. */
  progress(text: string): void;
  colour(colour: Colour, text: string): string;
  onClosed(listener: (failed: boolean) => void): void;
}

const COLOUR_CODES: Readonly<Record<Colour, string>> = {
  red: '31',
  green: '32',
  yellow: '33',
  bold: '1',
  dim: '2',
};

/** Sequences that are not escaped: tabs, line endings and, once a command uses them, colour codes. */
const LAYOUT_PATTERN = /(\r?\n|\t)/;
// biome-ignore lint/suspicious/noControlCharactersInRegex: a colour code begins with ESC
const LAYOUT_AND_COLOURS_PATTERN = /(\r?\n|\t|\x1b\[(?:0|1|2|31|32|33)m)/;

function escapeForTerminal(text: string, verbatimPattern = LAYOUT_PATTERN): string {
  return text
    .split(verbatimPattern)
    .map((part, index) => (index % 2 === 0 ? escapeControls(part) : part))
    .join('');
}

export const jsonLine = (value: unknown): string => `${escapeControls(JSON.stringify(value))}\n`;

interface Stream {
  readonly isTTY?: boolean;
  /** The terminal's width in characters; 0 if unknown. */
  readonly columns?: number;
  write(data: string | Uint8Array, callback: (error?: Error | null) => void): boolean;
  on(event: 'error', listener: (error: Error) => void): unknown;
}

export function streamOutput(
  stdout: Stream,
  stderr: Stream,
  environment: Readonly<Record<string, string | undefined>>,
): Output {
  const isTerminal = stdout.isTTY === true;
  const errorIsTerminal = stderr.isTTY === true && environment.TERM !== 'dumb';
  const noColour = (environment.NO_COLOR ?? '') !== '' || environment.TERM === 'dumb';
  let closed = false;
  let failed = false;
  let progressShown = false;
  let verbatimPattern = LAYOUT_PATTERN;
  let closedListener: (failed: boolean) => void = () => {};
  const onError = (error: Error): void => {
    if (closed) return;
    closed = true;
    failed = (error as NodeJS.ErrnoException).code !== 'EPIPE';
    if (failed) stderr.write(`bramble: cannot write to stdout: ${error.message}\n`, () => {});
    closedListener(failed);
  };
  stdout.on('error', onError);
  // Without stderr, no message can reach the user. The exit code still says what happened.
  stderr.on('error', () => {});

  async function write(data: string | Uint8Array): Promise<void> {
    if (closed || data.length === 0) return;
    clearProgress();
    await new Promise<void>((resolve) => {
      stdout.write(data, (error) => {
        // The error is reported here as well, since the command may end before the stream reports it.
        if (error != null) onError(error);
        resolve();
      });
    });
  }
  const line = (text: string): Promise<void> =>
    write(`${isTerminal ? escapeForTerminal(text, verbatimPattern) : text}\n`);
  function clearProgress(): void {
    if (progressShown) stderr.write('\r\x1b[K', () => {});
    progressShown = false;
  }
  return {
    isTerminal,
    errorIsTerminal,
    columns: (isTerminal && stdout.columns) || null,
    write,
    line,
    json: (value) => write(jsonLine(value)),
    message(text) {
      clearProgress();
      stderr.write(`${escapeForTerminal(text, verbatimPattern)}\n`, () => {});
    },
    progress(text) {
      if (!errorIsTerminal) return;
      clearProgress();
      progressShown = text !== '';
      // Truncate, because a line that wraps could not be erased.
      if (progressShown) stderr.write(escapeControls(text).slice(0, (stderr.columns || 80) - 1), () => {});
    },
    colour(colour, text) {
      if (!isTerminal || noColour) return text;
      verbatimPattern = LAYOUT_AND_COLOURS_PATTERN;
      return `\x1b[${COLOUR_CODES[colour]}m${text}\x1b[0m`;
    },
    onClosed(listener) {
      closedListener = listener;
      if (closed) listener(failed);
    },
  };
}
