// The manual's recipe for an installed service, which adopts Debian's Mosquitto.

import { readText } from '../../../docs/tools/files.ts';
import type { TestNode } from '../../support/nodes/bed.ts';
import { bed } from './cluster.ts';

const APT_MS_MAX = 10 * 60_000;

const [INSTALL, ENABLE_FIRST, ENABLE_OTHER] = readText('docs/recipes/adopt-service.md')
  .matchAll(/^```sh\n(.*?)\n```/gms)
  .map(([, code]) => code!);

export const installMosquitto = (node: TestNode): Promise<string> =>
  bed.on(node, `set -e; ${INSTALL}`, APT_MS_MAX);

/** The command for the node that has the data, or for any other. */
export const enableMosquitto = (address: string, { isFirst }: { isFirst: boolean }): string =>
  (isFirst ? ENABLE_FIRST : ENABLE_OTHER)!.replaceAll('192.168.1.83', address);
