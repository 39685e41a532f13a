/** The positions of servers and clients in the diagram. The browser scales it to the page. */

import type { Point } from '../../console/diagram/ring.ts';
import { type HostPosition, SERVER_RADIUS } from '../../shared/raft-view.ts';

export interface Layout {
  readonly width: number;
  readonly height: number;
  readonly positions: ReadonlyMap<string, HostPosition>;
}

const WIDTH = 800;
const CLIENT_RADIUS = 27;
const TOP_Y = 60;
/** The space below the lowest host's centre. */
const BOTTOM_MARGIN = 36;
const CLIENT_SPACING = 300;

/** The point at this many degrees clockwise from the top of an ellipse with these half axes. */
function onEllipse(degrees: number, across: number, down: number): Point {
  const angle = (degrees * Math.PI) / 180;
  return { x: WIDTH / 2 + across * Math.sin(angle), y: TOP_Y + down * (1 - Math.cos(angle)) };
}

/** The distances of `count` items from their middle, which is 0. */
const spread = (count: number, step: number): number[] =>
  Array.from({ length: count }, (_, index) => (index - (count - 1) / 2) * step);

/** Three servers form a triangle above a row of clients, which leaves room for the text beside each client. */
function triangle(clients: number): Point[] {
  return [
    ...[0, 120, 240].map((degrees) => onEllipse(degrees, 290, 92)),
    ...spread(clients, CLIENT_SPACING).map((x) => ({ x: WIDTH / 2 + x, y: 372 })),
  ];
}

/** More servers share one ellipse with the clients. No three of its points are in line, so no link hides another. */
function ellipse(servers: number, clients: number): Point[] {
  const hosts = servers + clients;
  // A regular hexagon's diagonals would cross at their middles, where a cut is marked.
  const step = Math.min(52, 360 / hosts);
  const angles = [...spread(servers, step), ...spread(clients, step).map((degrees) => 180 - degrees)];
  return angles.map((degrees) => onEllipse(degrees, 310, hosts > 8 ? 260 : 156));
}

export function layoutHosts(servers: readonly string[], clients: readonly string[]): Layout {
  const centers = servers.length === 3 ? triangle(clients.length) : ellipse(servers.length, clients.length);
  const hosts = [...servers, ...clients].map((name, index): HostPosition => {
    const isClient = index >= servers.length;
    return {
      name,
      isClient,
      center: centers[index] as Point,
      radius: isClient ? CLIENT_RADIUS : SERVER_RADIUS,
    };
  });
  return {
    width: WIDTH,
    height: Math.ceil(Math.max(...centers.map(({ y }) => y))) + BOTTOM_MARGIN,
    positions: new Map(hosts.map((host) => [host.name, host])),
  };
}
