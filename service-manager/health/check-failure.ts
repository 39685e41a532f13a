/** Why a health check or a probe has failed. No IO. */

export interface CheckFailure {
  /** Such as `exited with 9`. It may be published. */
  readonly cause: string;
  /** The last line of the command's output. It may have a secret, so only this node's journal and its root get it. */
  readonly output?: string | undefined;
  /** Absent unless the command has exited by itself. */
  readonly exitCode?: number | undefined;
}

export const describeWithOutput = ({ cause, output }: CheckFailure): string =>
  output ? `${cause}: ${output}` : cause;
