/** The reference of limits: the constants of limits.ts and timeouts.ts by section, followed by the gateway's limits. */

import { globSync } from 'node:fs';
import * as limits from '../../../core/base/limits.ts';
import { ROOT } from '../files.ts';
import { blocks, code, escapeProse, sentence, table } from '../markdown.ts';
import { type Declaration, declarationsOf, sourceOf, textOf } from './sources.ts';

const TABLE_HEADER = ['Limit', 'Value', 'Description'];
const BYTE_UNITS = { MiB: 1_048_576, KiB: 1_024, bytes: 1 };
const TIME_UNITS = { days: 86_400_000, h: 3_600_000, min: 60_000, s: 1_000, ms: 1 };

function valueText(name: string, value: unknown): string {
  if (typeof value !== 'number') return code(String(value));
  const units = /_PER_MS/.test(name)
    ? {}
    : /BYTES/.test(name)
      ? BYTE_UNITS
      : /_MS(?:_|$)/.test(name)
        ? TIME_UNITS
        : {};
  const [unit, size] = Object.entries<number>(units).find(([, each]) => value % each === 0) ?? ['', 1];
  const label = value === size ? unit.replace(/(byte|day)s/, '$1') : unit;
  return `${(value / size).toLocaleString('en-US', { maximumFractionDigits: 4 })} ${label}`.trim();
}

function row({ name, doc }: Declaration, value: unknown): string[] {
  return [code(name), valueText(name, value), escapeProse(doc)];
}

/** The title of the last `// --- title ---` line before a declaration. */
function sectionOf({ source, node }: Declaration): string {
  const titles = [...source.text.slice(0, node.start!).matchAll(/^\/\/ --- (.*?) -+$/gm)];
  return sentence(titles.at(-1)?.[1] ?? 'other').slice(0, -1);
}

/**
 * Finds the gateway's limits in its sources. Each is a constant in the file that enforces it, written as a product of
 * numeric literals.
 */
function gatewayRows(): string[][] {
  const paths = globSync('gateway/**/*.ts', { cwd: ROOT }).sort();
  return paths
    .flatMap((path) => declarationsOf(sourceOf(path)))
    .flatMap((declaration) => {
      const { name, source, node } = declaration;
      const product = / = ([\d_]+(?: \*\*? [\d_]+)*);$/.exec(textOf(source, node))?.[1];
      if (product === undefined || !/_(?:MAX|MIN)$/.test(name)) return [];
      const factors = product.replaceAll('_', '').split(' * ');
      const powers = factors.map((factor) => factor.split(' ** ').map(Number) as [number, number?]);
      const value = powers.reduce((total, [base, exponent = 1]) => total * base ** exponent, 1);
      return [[code(source.path.replace('gateway/', '')), ...row(declaration, value)]];
    });
}

export function limitsReference(): string {
  const values: Readonly<Record<string, unknown>> = limits;
  const constants = ['core/base/limits.ts', 'core/base/timeouts.ts']
    .flatMap((path) => declarationsOf(sourceOf(path)))
    .filter(({ name }) => name in values && typeof values[name] !== 'function');
  const sections = [...Map.groupBy(constants, sectionOf)].map(([title, group]) => {
    const rows = group.map((constant) => row(constant, values[constant.name]));
    return blocks(`## ${title}`, table(TABLE_HEADER, rows));
  });
  return blocks(sections, '## The gateway', table(['File', ...TABLE_HEADER], gatewayRows()));
}
