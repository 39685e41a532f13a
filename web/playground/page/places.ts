/** The positions of servers and clients in the diagram. Its size is fixed; the browser scales it to the page. */

import { type Placed, SERVER_RADIUS } from '../../shared/raft-view.ts';

export const WIDTH = 800;
export const HEIGHT = 408;
export const CLIENT_RADIUS = 27;

const RING = { x: 400, y: 152, across: 290, down: 92 };
const CLIENTS_Y = 372;
const CLIENTS_APART = 300;

export function placesOf(
  servers: readonly string[],
  clients: readonly string[],
): ReadonlyMap<string, Placed> {
  const ring = servers.map((name, at): Placed => {
    const angle = -Math.PI / 2 + (2 * Math.PI * at) / servers.length;
    const center = { x: RING.x + RING.across * Math.cos(angle), y: RING.y + RING.down * Math.sin(angle) };
    return { name, isClient: false, center, radius: SERVER_RADIUS };
  });
  const row = clients.map((name, at): Placed => {
    const x = WIDTH / 2 + (at - (clients.length - 1) / 2) * Math.min(CLIENTS_APART, 700 / clients.length);
    return { name, isClient: true, center: { x, y: CLIENTS_Y }, radius: CLIENT_RADIUS };
  });
  return new Map([...ring, ...row].map((placed) => [placed.name, placed]));
}
