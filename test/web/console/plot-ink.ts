// Looks at what a plot has drawn.

/** An expression for a text with a `#` for each column of the plot in which this many pixels are green. */
const inkedColumns = (selector: string, pixelsMin: number): string => `((canvas) => {
  if (canvas === null) return '';
  const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
  const columns = new Array(canvas.width).fill(0);
  for (let at = 0; at < data.length; at += 4)
    if (data[at + 3] > 150 && data[at + 1] > data[at] + 30) columns[(at / 4) % canvas.width]++;
  return columns.map((pixels) => (pixels >= ${pixelsMin} ? '#' : ' ')).join('');
})(document.querySelector('${selector} canvas'))`;

/** An expression that is true if the green line of the plot in this element is interrupted exactly once. */
export const hasGap = (selector: string): string =>
  `/^ *#{20,} {10,}#{20,} *$/.test(${inkedColumns(selector, 1)})`;

/** An expression that is true if the plot has this many upright lines, and nothing between them. */
export const hasUprightLines = (selector: string, count: number): string =>
  [1, 50].map((pixels) => `${inkedColumns(selector, pixels)}.match(/#+/g)?.length === ${count}`).join(' && ');
