/** The positions of servers and clients in the diagram. Its size is fixed; the browser scales it to the page. */

import { type HostPosition, SERVER_RADIUS } from '../../shared/raft-view.ts';

export const WIDTH = 800;
export const HEIGHT = 408;
export const CLIENT_RADIUS = 27;

const RING = { x: 400, y: 152, across: 290, down: 92 };
const CLIENTS_Y = 372;
const CLIENT_SPACING = 300;

export function layoutHosts(
  servers: readonly string[],
  clients: readonly string[],
): ReadonlyMap<string, HostPosition> {
  const ring = servers.map((name, index): HostPosition => {
    const angle = -Math.PI / 2 + (2 * Math.PI * index) / servers.length;
    const center = { x: RING.x + RING.across * Math.cos(angle), y: RING.y + RING.down * Math.sin(angle) };
    return { name, isClient: false, center, radius: SERVER_RADIUS };
  });
  const row = clients.map((name, index): HostPosition => {
    const x = WIDTH / 2 + (index - (clients.length - 1) / 2) * Math.min(CLIENT_SPACING, 700 / clients.length);
    return { name, isClient: true, center: { x, y: CLIENTS_Y }, radius: CLIENT_RADIUS };
  });
  return new Map([...ring, ...row].map((placed) => [placed.name, placed]));
}
