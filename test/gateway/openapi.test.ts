// The gateway's OpenAPI description is valid and covers every route.

import { Validator } from '@seriousme/openapi-schema-validator';
import test from 'ava';
import { GatewayMetrics } from '../../gateway/http/metrics.ts';
import { openApi } from '../../gateway/routing/openapi.ts';
import { allRoutes } from '../../gateway/run-gateway.ts';

const routes = allRoutes({ version: '1.2.3', isOpen: true, metrics: new GatewayMetrics() });

test('openApi: a valid description with every route of the table', async (t) => {
  const description = openApi(routes, { version: '1.2.3', isOpen: true }) as {
    readonly paths: Readonly<Record<string, object>>;
  };
  const { valid, errors } = await new Validator().validate(structuredClone(description));
  t.true(valid, JSON.stringify(errors));
  const described = Object.entries(description.paths).flatMap(([path, operations]) =>
    Object.keys(operations).map((method) => `${method.toUpperCase()} ${path}`),
  );
  const served = routes.map(({ method, path }) => `${method} ${path.replace('+', '')}`);
  t.deepEqual([...described].sort(), [...served].sort());
});

test('openApi: each schema names its types, which the validator does not check', (t) => {
  const description = JSON.stringify(openApi(routes, { version: '1.2.3', isOpen: true }));
  const unions = description.match(/"type":\[.*?\]/g) ?? [];
  t.true(unions.length > 0);
  for (const union of unions) t.regex(union, /^"type":\["[a-z]+","null"\]$/);
});

test('the table: each route describes itself, and declares no parameter twice', (t) => {
  for (const { method, path, summary, details, parameters, responses } of routes) {
    const names = parameters.map(({ name }) => name.toLowerCase());
    t.is(new Set(names).size, names.length, `${method} ${path}`);
    for (const text of [
      summary,
      details,
      ...[...Object.values(responses), ...parameters].map(({ help }) => help),
    ])
      t.regex(text, /\S{3}/, `${method} ${path}`);
  }
});
