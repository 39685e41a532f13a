/** The reference of the agent's metrics, grouped by the section comments in agent/metrics/table.ts. */

import { METRICS, type Metric } from '../../../agent/metrics/table.ts';
import { readText } from '../files.ts';
import { blocks, code, escapeProse, sentence, table } from '../markdown.ts';

export function metricsReference(): string {
  const source = readText('agent/metrics/table.ts');
  const sections = Map.groupBy(Object.entries<Metric>(METRICS), ([name]) => {
    const titles = [...source.slice(0, source.indexOf(` ${name}:`)).matchAll(/\/\/ --- (.*?) -+$/gm)];
    return sentence(titles.at(-1)?.[1] ?? 'other').slice(0, -1);
  });
  const labelValues = [...source.matchAll(/^ \* (- .*)$/gm)].map(([, item]) => item);
  const tables = [...sections].map(([title, metrics]) => {
    const rows = metrics.map(([name, { type, labels = [], help }]) => [
      code(name),
      type,
      labels.map(code).join(', '),
      escapeProse(help),
    ]);
    return blocks(`## ${title}`, table(['Metric', 'Type', 'Labels', 'Description'], rows));
  });
  return blocks(tables, '## Label values', labelValues.join('\n'));
}
