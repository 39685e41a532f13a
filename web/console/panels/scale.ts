// Round step sizes for axis ticks.

const STEPS = [1, 1.5, 2, 2.5, 3, 4, 5, 7.5, 10];

/** The smallest round integer that is at least `minimum`. Requires `minimum` >= 1. */
export function roundStep(minimum: number): number {
  const power = 10 ** Math.floor(Math.log10(minimum));
  const step = STEPS.find((item) => item * power >= minimum && Number.isInteger(item * power));
  return (step ?? 10) * power;
}
