/**
 * Finds the virtual addresses whose units are enabled on this node, and whether the kernel has them. This needs neither a
 * quorum nor a running `bramble vip`, whose absence is what the metric must show.
 */

import { readdir } from 'node:fs/promises';
import { networkInterfaces } from 'node:os';
import { join } from 'node:path';

export interface VirtualAddress {
  readonly address: string;
  readonly isHeld: boolean;
}

export async function virtualAddresses(sysRoot: string): Promise<VirtualAddress[]> {
  const units = await readdir(join(sysRoot, 'etc/systemd/system/multi-user.target.wants')).catch(() => []);
  return units
    .flatMap((unit) => /^bramble-vip@([\d.]+)\.service$/.exec(unit)?.[1] ?? [])
    .map((address) => ({
      address,
      isHeld: Object.values(networkInterfaces())
        .flat()
        .some((own) => own?.cidr === `${address}/32`),
    }));
}
