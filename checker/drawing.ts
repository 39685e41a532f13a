/**
 * Renders a counterexample as a self-contained HTML page. Each client has a lane, and each operation a bar from its
 * invocation to its completion. The operation that cannot be linearized is highlighted. A table repeats the data. The
 * page follows the browser's color scheme.
 *
 * All text from the history is escaped, and the page runs no script.
 */

import type { Verdict } from './check.ts';
import { formatSpan, truncate } from './describe.ts';
import type { Finding } from './findings.ts';
import { type Row, timelineRows } from './timeline.ts';

const WIDTH = 1_040;
const LANE_LEFT = 92;
const LANE_RIGHT = 24;
const ROW_HEIGHT = 44;
const BAR_HEIGHT = 12;
const AXIS_HEIGHT = 34;
/** A narrower bar would be too small to see or hover over. */
const BAR_WIDTH_MIN = 3;
/** The width of one character, used to estimate the width of a label. */
const CHARACTER_WIDTH = 7.1;

export function drawing(verdict: Verdict, title: string): string {
  const headings: Record<Verdict['verdict'], string> = {
    linearizable: 'Linearizable',
    'not-linearizable': 'Not linearizable',
    unknown: 'Inconclusive',
  };
  const { finding, why, partition, operations } = verdict;
  const figureHtml = finding === null ? '' : figure(finding);
  const scope = partition === null ? `${verdict.partitions} partitions` : escaped(partition);
  return `<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escaped(`${title}: ${headings[verdict.verdict]}`)}</title>
<style>${DRAWING_STYLE}</style>
</head>
<body>
<main>
<header>
<p class="verdict ${verdict.verdict}">${headings[verdict.verdict]}</p>
<h1>${scope}</h1>
<p class="about">${escaped(title)} · ${operations} operations in the whole history</p>
<p class="about">Linearizable means: one order of the operations explains every response, and each operation takes effect
between its request and its response.</p>
</header>
${why.length === 0 ? '' : `<section class="why">${why.map((each) => `<p>${escaped(each)}</p>`).join('\n')}</section>`}
${figureHtml}
</main>
</body>
</html>
`;
}

/** Renders only the counterexample, for embedding in a page that includes DRAWING_STYLE. */
export function figure(finding: Finding): string {
  const { rows, end } = timelineRows(finding);
  return `<figure>
<div class="scroll">${renderLanes(rows, end)}</div>
<figcaption>Each bar runs from a client's request to the response; the operation took effect somewhere in between. A bar
that fades got no response: the operation may have taken effect later, or never. The marked operation cannot be ordered
consistently with the others.</figcaption>
</figure>
${renderTable(rows)}`;
}

/** Draws one lane per client. An operation that would overlap another one's label gets its own row in the lane. */
function renderLanes(rows: readonly Row[], end: number): string {
  const plotWidth = WIDTH - LANE_LEFT - LANE_RIGHT;
  const x = (time: number): number => LANE_LEFT + (end === 0 ? 0 : (time / end) * plotWidth * 0.97);
  const clients = [...new Set(rows.map(({ client }) => client))];
  const shapes: string[] = [];
  let y = AXIS_HEIGHT;
  for (const client of clients) {
    const clientRows = rows.filter((row) => row.client === client);
    const levelRightEdges: number[] = [];
    const bars: string[] = [];
    for (const row of clientRows) {
      const left = x(row.from);
      const right = row.to === null ? WIDTH - LANE_RIGHT : Math.max(x(row.to), left + BAR_WIDTH_MIN);
      const text = truncate(row.text, Math.floor(plotWidth / CHARACTER_WIDTH));
      const textWidth = text.length * CHARACTER_WIDTH;
      const textLeft = Math.min(left, WIDTH - LANE_RIGHT - textWidth);
      let level = levelRightEdges.findIndex((occupiedUntil) => occupiedUntil < Math.min(left, textLeft));
      if (level < 0) level = levelRightEdges.length;
      levelRightEdges[level] = Math.max(right, textLeft + textWidth) + 10;
      bars.push(renderBar(row, { left, right, textLeft, text, top: y + level * ROW_HEIGHT }));
    }
    const height = Math.max(1, levelRightEdges.length) * ROW_HEIGHT;
    shapes.push(
      `<g><line class="lane" x1="0" x2="${WIDTH}" y1="${y}" y2="${y}"/>` +
        `<text class="client" x="8" y="${y + 29}">client ${client}</text>${bars.join('')}</g>`,
    );
    y += height + 6;
  }
  return `<svg viewBox="0 0 ${WIDTH} ${y}" width="${WIDTH}" height="${y}" role="img" aria-label="Operations over time, a lane for each client">
<defs><linearGradient id="open"><stop offset="0" stop-color="var(--bar)"/><stop offset="1" stop-color="var(--bar)" stop-opacity="0"/></linearGradient>
<linearGradient id="open-impossible"><stop offset="0" stop-color="var(--bad)"/><stop offset="1" stop-color="var(--bad)" stop-opacity="0"/></linearGradient></defs>
${renderAxis(x, end, y)}
${shapes.join('\n')}
</svg>`;
}

function renderBar(
  row: Row,
  layout: { left: number; right: number; textLeft: number; text: string; top: number },
): string {
  const { left, right, textLeft, text, top } = layout;
  const y = top + 22;
  const cssClass = row.impossible ? 'impossible' : row.kind;
  const openClass = row.to === null ? ` open` : '';
  const endText =
    row.to === null ? 'no response' : `until ${formatSpan(row.to)} (${formatSpan(row.to - row.from)})`;
  const tooltip = `client ${row.client}, ${row.key}: ${row.text}\nfrom ${formatSpan(row.from)} ${endText}`;
  const body =
    row.kind === 'lost'
      ? `<path d="M${round(left)} ${y - 3}v${BAR_HEIGHT + 6}"/>`
      : `<rect x="${round(left)}" y="${y}" width="${round(right - left)}" height="${BAR_HEIGHT}" rx="3"/>`;
  return `<g class="operation ${cssClass}${openClass}" tabindex="0"><title>${escaped(tooltip)}</title>${body}<text x="${round(textLeft)}" y="${y - 6}">${row.impossible ? '✗ ' : ''}${escaped(text)}</text></g>`;
}

/** Draws four to eight ticks at round times. */
function renderAxis(x: (time: number) => number, end: number, height: number): string {
  if (end === 0) return '';
  const roughStep = end / 5;
  const power = 10 ** Math.floor(Math.log10(roughStep));
  const step = ([1, 2, 5, 10].find((each) => each * power >= roughStep) as number) * power;
  const ticks: string[] = [];
  for (let time = 0; time <= end; time += step) {
    const at = round(x(time));
    ticks.push(
      `<line class="mark" x1="${at}" x2="${at}" y1="${AXIS_HEIGHT - 8}" y2="${height}"/><text class="time" x="${at}" y="16">${time === 0 ? '0' : formatSpan(time)}</text>`,
    );
  }
  return ticks.join('');
}

function renderTable(rows: readonly Row[]): string {
  const body = rows.map(
    (row) =>
      `<tr${row.impossible ? ' class="impossible"' : ''}><td>${row.impossible ? '✗' : ''}</td><td class="number">${row.client}</td>` +
      `<td>${escaped(row.key)}</td><td>${escaped(row.text)}</td><td class="number">${formatSpan(row.from)}</td><td class="number">${row.to === null ? 'no response' : formatSpan(row.to)}</td></tr>`,
  );
  return `<div class="scroll"><table><thead><tr><th></th><th class="number">client</th><th>on</th><th>operation</th><th class="number">from</th><th class="number">to</th></tr></thead>
<tbody>${body.join('\n')}</tbody></table></div>`;
}

function round(value: number): number {
  return Math.round(value * 10) / 10;
}

export function escaped(text: string): string {
  const entities: Record<string, string> = {
    '&': '&amp;',
    '<': '&lt;',
    '>': '&gt;',
    '"': '&quot;',
    "'": '&#39;',
  };
  // HTML forbids control characters, but a record may contain them.
  return (
    text
      .replace(/[&<>"']/g, (character) => entities[character] as string)
      // biome-ignore lint/suspicious/noControlCharactersInRegex: the pattern exists to replace them
      .replace(/[\u0000-\u0008\u000b-\u001f\u007f]/g, '�')
  );
}

/** The style sheet for a page that embeds a `figure` or should match its look. */
export const DRAWING_STYLE = `
:root{color-scheme:light dark;--paper:#fff;--ink:#1c2026;--soft:#5b6470;--line:#e3e6ea;--bar:#4c78a8;--bad:#c62f3a;--bad-paper:#fdf0f0;--good:#2d7d46;--open:#9a6700;--shade:#0003}
@media (prefers-color-scheme:dark){:root{--paper:#14171b;--ink:#e6e9ed;--soft:#98a2ae;--line:#2a3037;--bar:#6ea3d8;--bad:#ff6f76;--bad-paper:#2b181b;--good:#5cc27d;--open:#e0b050;--shade:#fff3}}
body{margin:0;background:var(--paper);color:var(--ink);font:15px/1.55 system-ui,sans-serif}
main{max-width:${WIDTH}px;margin:0 auto;padding:28px 20px 60px}
h1{font-size:22px;margin:2px 0 0}
.verdict{margin:0;font-weight:600;text-transform:uppercase;letter-spacing:.06em;font-size:13px}
.not-linearizable{color:var(--bad)}.linearizable{color:var(--good)}.unknown{color:var(--open)}
.about,figcaption{color:var(--soft);font-size:13px;margin:4px 0 0}
.why{border-left:3px solid var(--bad);padding:2px 0 2px 14px;margin:20px 0;overflow-wrap:anywhere}.why p{margin:6px 0}
figure{margin:22px 0}
.scroll{overflow-x:auto;background:linear-gradient(to right,var(--paper) 30px,transparent) 0 0,linear-gradient(to left,var(--paper) 30px,transparent) 100% 0,linear-gradient(to right,var(--shade),transparent) 0 0,linear-gradient(to left,var(--shade),transparent) 100% 0;background-repeat:no-repeat;background-size:60px 100%,60px 100%,18px 100%,18px 100%;background-attachment:local,local,scroll,scroll}
.scroll svg{display:block;width:100%;min-width:640px;height:auto}
svg text{font:12px ui-monospace,Menlo,Consolas,monospace;fill:var(--ink)}
svg .client{font:600 13px system-ui,sans-serif}svg .time{fill:var(--soft);font-size:11px;text-anchor:middle}
.lane,.mark{stroke:var(--line)}.mark{stroke-dasharray:2 4}
.operation rect{fill:var(--bar)}.operation.open rect{fill:url(#open)}
.impossible rect{fill:var(--bad)}.impossible.open rect{fill:url(#open-impossible)}
.impossible text{fill:var(--bad);font-weight:700}
.lost path{stroke:var(--open);stroke-width:3}
.operation:focus{outline:none}.operation:focus rect,.operation:hover rect{stroke:var(--ink);stroke-width:1.5}
table{border-collapse:collapse;width:100%;min-width:640px;font-size:13px;margin-top:20px}
th{text-align:left;color:var(--soft);font-weight:500;white-space:nowrap}
td,th{padding:6px 10px;border-bottom:1px solid var(--line);overflow-wrap:anywhere}
td:nth-child(1){width:1em}td:nth-child(2),td:nth-child(3),td:nth-child(5),td:nth-child(6){width:1px;white-space:nowrap}
td:nth-child(4){font-family:ui-monospace,Menlo,Consolas,monospace}
.number{text-align:right;white-space:nowrap}
tr.impossible{background:var(--bad-paper);color:var(--bad)}
`;
