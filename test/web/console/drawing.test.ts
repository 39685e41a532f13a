// The geometry of the console's diagrams.

import test from 'ava';
import { placeLinkLabels } from '../../../web/console/diagram/link-labels.ts';
import {
  areDisjoint,
  bodyOf,
  boundingBox,
  crosses,
  dotsAt,
  dotsFor,
  LOSS_PROGRESS,
  layoutRing,
  leftOf,
  segmentBetween,
  serverLabel,
  serverLabelOffset,
  travelMs,
} from '../../../web/console/diagram/ring.ts';
import { assignRows, windowFor } from '../../../web/console/panels/lanes.ts';
import { cellFraction, indexPosition, visibleRange } from '../../../web/console/panels/log-range.ts';
import { roundStep } from '../../../web/console/panels/scale.ts';
import { nodeView } from '../../support/cluster-view.ts';

test('leftOf: a line splits the servers into the same two groups, whichever way it was drawn', (t) => {
  const { centers } = layoutRing(600, 5);
  const down = [
    { x: 400, y: 0 },
    { x: 300, y: 400 },
  ] as const;
  // The first server is at the top, and the others follow clockwise.
  t.deepEqual(leftOf(down, centers), [false, true, true, false, false]);
  t.deepEqual(leftOf([down[1], down[0]], centers), [true, false, false, true, true]);
});

test('layoutRing: uses the given height, and keeps the servers inside it', (t) => {
  for (const servers of [1, 2, 3, 5, 7, 9]) {
    const { height, radius, centers } = layoutRing(480, servers, 360);
    t.is(height, 360);
    t.true(centers.every(({ y }) => y - radius >= 0 && y + radius <= height));
  }
});

test('layoutRing: one to nine servers fit in the picture without touching, on a phone and on a large screen', (t) => {
  for (const width of [300, 360, 640, 900]) {
    for (let servers = 1; servers <= 9; servers += 1) {
      const { centers, radius, height } = layoutRing(width, servers);
      t.is(centers.length, servers);
      for (const [at, { x, y }] of centers.entries()) {
        const where = `server ${at + 1} of ${servers} at ${width}`;
        t.true(x >= radius && x <= width - radius, `${where}: x ${x}`);
        t.true(y >= radius && y + radius + 20 <= height, `${where}: y ${y} of ${height}`);
        for (const other of centers.slice(at + 1)) {
          t.true(Math.hypot(other.x - x, other.y - y) > 2 * radius, `${where} touches another`);
        }
      }
    }
  }
});

test('serverLabelOffset: a server’s label lies inside the picture, and not on a link', (t) => {
  for (const width of [300, 360, 640, 900]) {
    for (let servers = 1; servers <= 9; servers += 1) {
      const ring = layoutRing(width, servers);
      for (const [at, { y }] of ring.centers.entries()) {
        const baseline = y + serverLabelOffset(ring, at);
        t.true(baseline >= 10 && baseline <= ring.height, `server ${at + 1} of ${servers} at ${width}`);
      }
    }
    const triangle = layoutRing(width, 3);
    t.true(serverLabelOffset(triangle, 0) < -triangle.radius, 'from the top server links lead down');
    t.true(serverLabelOffset(triangle, 1) > triangle.radius, 'from the others they lead up');
  }
});

test('segmentBetween: the two directions of a link run side by side, each on its right', (t) => {
  const [a, b] = [
    { x: 0, y: 0 },
    { x: 100, y: 0 },
  ];
  t.deepEqual(segmentBetween(a, b, 10, 5), [
    { x: 10, y: 5 },
    { x: 90, y: 5 },
  ]);
  t.deepEqual(segmentBetween(b, a, 10, 5), [
    { x: 90, y: -5 },
    { x: 10, y: -5 },
  ]);
});

test('dotsAt: dots vanish in proportion to the loss, and a lost dot stays invisible', (t) => {
  let arrived = 0;
  let lost = 0;
  for (let travel = 0; travel < 500; travel += 1) {
    const [late] = dotsAt(travel + 0.6, 1, 0.2);
    if (late!.opacity > 0) arrived += 1;
    else lost += 1;
  }
  t.true(lost > 60 && lost < 140, `${lost} of ${arrived + lost} lost`);
  for (let share = 0; share < 1; share += 0.01) {
    const [dot] = dotsAt(share, 1, 1);
    if (dot!.progress >= LOSS_PROGRESS) t.is(dot!.opacity, 0);
  }
});

test('dotsFor, travelMs: an idle link has no dots, more traffic has more, and higher latency slows them', (t) => {
  t.is(dotsFor(0), 0);
  t.true(dotsFor(1) < dotsFor(50) && dotsFor(50) <= dotsFor(1e9));
  t.true(travelMs(0.4) < travelMs(100));
});

test('intervalIndex: shows the newest entries, and as many more as the slowest server lacks', (t) => {
  const even = visibleRange([nodeView('n1'), nodeView('n2')]);
  t.deepEqual(even, { from: 52, to: 102, step: 10 });
  t.is(cellFraction(even), 1 / 50);
  t.is(indexPosition(even, 77), 0.5);
  const young = visibleRange([nodeView('n1', { lastIndex: 4, commitIndex: 3 })]);
  t.deepEqual([indexPosition(young, 0), indexPosition(young, 5)], [0, 0.1]);
  const uneven = visibleRange([nodeView('n1', { lastIndex: 10_000 }), nodeView('n2')]);
  t.true(uneven.from <= 100 && uneven.to > 10_000);
  t.is(cellFraction(uneven), null);
});

test('roundStep: returns a whole number between the minimum and twice the minimum', (t) => {
  for (let least = 1; least < 5_000; least += 7) {
    const step = roundStep(least);
    t.true(Number.isInteger(step) && step >= least && step <= least * 2, `${least}: ${step}`);
  }
  t.deepEqual([1, 11, 65, 140].map(roundStep), [1, 15, 75, 150]);
});

test('assignRows: overlapping bars get separate rows until the rows run out', (t) => {
  const bar = (key: string, fromMs: number, toMs: number) => ({ key, text: key, fromMs, toMs });
  const rows = (max: number): Record<string, number> =>
    Object.fromEntries(
      assignRows([bar('c', 5, 9), bar('a', 0, 6), bar('b', 1, 4), bar('d', 6, 7)], max).map((one) => [
        one.bar.key,
        one.row,
      ]),
    );
  t.deepEqual(rows(4), { a: 0, b: 1, c: 1, d: 0 });
  t.deepEqual(rows(1), { a: 0, b: 0, c: 0, d: 0 });
});

test('assignRows: bars with negative times, from before the page was opened, need no extra rows', (t) => {
  const bars = [
    { key: 'a', text: 'a', fromMs: -90, toMs: -40 },
    { key: 'b', text: 'b', fromMs: -40, toMs: 10 },
  ];
  t.deepEqual(
    assignRows(bars, 4).map(({ row }) => row),
    [0, 0],
  );
});

test('windowFor: grows with the length of the history, up to two minutes', (t) => {
  t.deepEqual([0, 30_001, 61_000, 9e9].map(windowFor), [30_000, 60_000, 120_000, 120_000]);
});

test('placeLinkLabels: beside a partition of seven servers, a delay and a loss each have a label that no other label lies on', (t) => {
  for (const width of [332, 496, 800]) {
    const ring = layoutRing(width, 7);
    const { centers, radius } = ring;
    const faults: Readonly<Record<string, string>> = { '1 3': '+10 ms', '4 6': 'loses 20 %' };
    const faultOf = (from: number, to: number): string =>
      faults[`${from} ${to}`] ?? (from === 0 ? 'cut' : '');
    const links = centers.flatMap((one, from) =>
      centers.slice(from + 1).map((other, at) => {
        const faultKey = faultOf(from, from + 1 + at);
        return {
          ends: [one, other] as const,
          faultKey,
          isCut: faultKey === 'cut',
          wordings: [[faultKey || '1 ms']],
        };
      }),
    );
    const bodies = centers.map((center) => bodyOf(center, radius));
    const labels = [...placeLinkLabels(links, ring, bodies)];
    for (const fault of ['+10 ms', 'loses 20 %', 'cut'])
      t.true(
        labels.some(([{ faultKey }]) => faultKey === fault),
        `${fault} at ${width}`,
      );
    const boxes = labels.map(([, label]) => boundingBox(label));
    for (const [at, [link]] of labels.entries()) {
      t.true([...bodies, ...boxes.slice(at + 1)].every((other) => areDisjoint(boxes[at]!, other)));
      const others = links.filter(({ faultKey }) => !['', 'cut', link.faultKey].includes(faultKey));
      t.false(others.some(({ ends }) => crosses(ends, boxes[at]!)));
    }
  }
});

test('serverLabel: a label without enough room takes two lines or a shorter wording, and is never cut', (t) => {
  const wordings = ['clients: loses 20\u00a0% · 18\u00a0s', 'fault'];
  const labels = [200, 280, 360, 420].flatMap((height) =>
    [0, 1, 2, 3, 4].map((at) => serverLabel(layoutRing(300, 5, height), at, wordings).lines),
  );
  t.true(labels.some(({ length }) => length === 2));
  for (const lines of labels) t.regex(lines.join(' '), /^clients: loses 20.%( ·)? 18.s$|^fault$/);
});
