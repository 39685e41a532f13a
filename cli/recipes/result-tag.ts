/** Results that name their jobs: each record is `LOG/QUEUE/OFFSET`, a tab, and the job's output. */

const TAG_BYTES_MAX = 128;

export interface QueueName {
  readonly log: string;
  readonly name: string;
}

export const tagResult = ({ log, name }: QueueName, offset: number, output: Uint8Array): Buffer =>
  Buffer.concat([Buffer.from(`${log}/${name}/${offset}\t`), output]);

/** Null if the record is not a tagged result of this queue. */
export function untag(
  { log, name }: QueueName,
  data: Uint8Array,
): { offset: number; output: Uint8Array } | null {
  const head = Buffer.from(data.subarray(0, TAG_BYTES_MAX)).toString('latin1');
  const [tag = '', queue, offset] = /^([^\t]+)\/(\d+)\t/.exec(head) ?? [];
  return queue === `${log}/${name}` ? { offset: Number(offset), output: data.subarray(tag.length) } : null;
}
