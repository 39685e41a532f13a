// Looks at what a plot has drawn.

/** An expression that is true if the green line of the plot in this element is interrupted exactly once. */
export const hasGap = (selector: string): string => `((canvas) => {
  if (canvas === null) return false;
  const { data } = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
  const columns = new Array(canvas.width).fill(' ');
  for (let at = 0; at < data.length; at += 4)
    if (data[at + 3] > 150 && data[at + 1] > data[at] + 30) columns[(at / 4) % canvas.width] = '#';
  return /^ *#{20,} {10,}#{20,} *$/.test(columns.join(''));
})(document.querySelector('${selector} canvas'))`;
