// Numbers as Grafana writes them, for the units that the dashboards use, and what a value means to a panel.

import type { PanelJson } from '../../dashboards/json.ts';

/** Grafana's names for colours, as its dark theme shows them. */
export const COLORS: Readonly<Record<string, string>> = {
  green: '#3f9b45',
  yellow: '#d6b31f',
  orange: '#e07b1c',
  red: '#d63649',
  blue: '#3d71d9',
  purple: '#9a58c0',
  transparent: 'transparent',
};

const digits = (value: number): string => {
  const size = Math.abs(value);
  return value.toFixed(size === 0 || size >= 100 ? 0 : size >= 10 ? 1 : 2).replace(/\.0+$/, '');
};

function scaled(value: number, steps: readonly (readonly [number, string])[]): string {
  const size = value === 0 ? 1 : Math.abs(value);
  const [factor, name] = steps.find(([one]) => size >= one) ?? steps.at(-1)!;
  return `${digits(value / factor)}${name}`;
}

const SHORT = [
  [1e9, ' Bil'],
  [1e6, ' Mil'],
  [1e3, ' K'],
  [1, ''],
] as const;

export function format(value: number, unit = 'none'): string {
  if (Number.isNaN(value)) return '–';
  switch (unit) {
    case 's':
      return scaled(value, [
        [86_400, ' days'],
        [3_600, ' hours'],
        [60, ' mins'],
        [1, ' s'],
        [1e-3, ' ms'],
        [1e-6, ' µs'],
      ]);
    case 'percentunit':
      return `${digits(value * 100)}%`;
    case 'bytes':
      return scaled(value, [
        [2 ** 30, ' GiB'],
        [2 ** 20, ' MiB'],
        [2 ** 10, ' KiB'],
        [1, ' B'],
      ]);
    case 'decbytes':
      return scaled(value, [
        [1e12, ' TB'],
        [1e9, ' GB'],
        [1e6, ' MB'],
        [1e3, ' kB'],
        [1, ' B'],
      ]);
    case 'hertz':
      return scaled(value, [
        [1e9, ' GHz'],
        [1e6, ' MHz'],
        [1, ' Hz'],
      ]);
    case 'celsius':
      return `${digits(value)} °C`;
    case 'ops':
      return `${scaled(value, SHORT)} ops/s`;
    case 'pps':
      return `${scaled(value, SHORT)} p/s`;
    case 'short':
      return scaled(value, SHORT);
    default:
      return digits(value);
  }
}

/** A panel's text and colour for a value. A value mapping decides if one fits; otherwise the thresholds do. */
export function displayValue(panel: PanelJson, value: number): { text: string; color: string } {
  const { unit, mappings = [], thresholds } = panel.fieldConfig?.defaults ?? {};
  const step = thresholds?.steps.findLast((one) => one.value === null || value >= one.value);
  const words = mappings
    .map(({ type, options }) =>
      type === 'special' ? options[Number.isNaN(value) ? 'result' : ''] : options[String(value)],
    )
    .find((one) => one !== undefined);
  return {
    text: words?.text ?? format(value, unit),
    color: COLORS[words?.color ?? step?.color ?? 'green'] ?? COLORS.green!,
  };
}
