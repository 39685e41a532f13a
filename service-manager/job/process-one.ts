/** Process 1 inherits every orphan and must reap it, but Node can wait only for the children that it started. */

import type { Output } from '../../host/io/output.ts';

/** `pid` is the process that starts CMD. */
export function warnIfProcessOne(output: Output, pid: number): void {
  if (pid !== 1) return;
  output.message(
    'Warning: bramble is process 1 and cannot reap orphans, so zombies may accumulate. It needs an init process: use docker run --init, "init: true" in Compose, or "shareProcessNamespace: true" in Kubernetes',
  );
}
