/** Picks the line of a failed job's stderr that says most about the failure. */

/** What runtimes print after an error's message: stack frames, a version, a hint or an exit status. */
const TRAILER =
  /^(?:\s+(?:at|from) \S|\s+\.\.\. \d+ more|(?:Node\.js|Bun) v\d|note: run with `RUST_BACKTRACE|exit status \d+$|\(Use `node --trace-|\s*$)/;

export function errorLine(stderr: string): string {
  const lines = stderr.trimEnd().split(/[\r\n]/);
  const last = lines.at(-1) as string;
  // Node prints an error's further lines and its properties after its message, and Go the stacks of its goroutines.
  const headline = /^Node\.js v\d/.test(last)
    ? lines.findLast((line) => /^\[?\w*(?:Error|Exception)(?: \[\w+\])?:/.test(line))
    : /^(?:\t|exit status)/.test(last) && lines.findLast((line) => line.startsWith('panic: '));
  return headline || (lines.findLast((line) => !TRAILER.test(line)) ?? last);
}
