// Steps for a scale that people can easily count in.

const STEPS = [1, 1.5, 2, 2.5, 3, 4, 5, 7.5, 10];

/** The smallest pleasant whole number that is not below `least`, which is at least 1. */
export function pleasantStep(least: number): number {
  const power = 10 ** Math.floor(Math.log10(least));
  const step = STEPS.find((one) => one * power >= least && Number.isInteger(one * power));
  return (step ?? 10) * power;
}
