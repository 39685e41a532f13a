/** The reference of the gateway's routes and schemas, and of the agent's routes. */

import { AGENT_ROUTES } from '../../../agent/routes/routes.ts';
import { GatewayMetrics } from '../../../gateway/http/metrics.ts';
import { openApi } from '../../../gateway/routing/openapi.ts';
import type { Route } from '../../../gateway/routing/route.ts';
import { allRoutes } from '../../../gateway/run-gateway.ts';
import { blocks, code, escapeProse, sentence, slug, table } from '../markdown.ts';

/** The parts of JSON Schema and OpenAPI that the gateway's description uses. */
interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly items?: Schema;
  readonly oneOf?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

interface Message {
  readonly description?: string;
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
  readonly headers?: Readonly<Record<string, Message>>;
}

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly description: string;
  readonly required?: boolean;
}

interface Operation {
  readonly parameters: readonly Parameter[];
  readonly requestBody?: Message;
  readonly responses: Readonly<Record<string, Message>>;
}

interface OpenApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

const pathOf = ({ path }: Route): string => path.replaceAll('+}', '}');
const titleOf = (route: Route): string => `${route.method} ${pathOf(route)}`;

function typeText(schema: Schema): string {
  const name = schema.$ref?.split('/').at(-1);
  const values = schema.const === undefined ? schema.enum : [schema.const];
  if (name !== undefined) return `[${name}](#${slug(name)})`;
  if (schema.oneOf !== undefined) return schema.oneOf.map(typeText).join(' or ');
  if (values !== undefined) return values.map((value) => code(JSON.stringify(value))).join(', ');
  if (schema.items !== undefined) return `array of ${typeText(schema.items)}`;
  if (schema.properties !== undefined) return code(`{${Object.keys(schema.properties).join(', ')}}`);
  return [schema.type ?? 'any'].flat().join(' or ');
}

function messageRow(label: string, { description = '', content = {}, headers = {} }: Message): string[] {
  const contentTypes = Object.entries(content).map(([type, { schema }]) =>
    schema.type === 'string' ? code(type) : `${code(type)}: ${typeText(schema)}`,
  );
  const notes = Object.entries(headers).map(([name, header]) => `${code(name)}: ${header.description}`);
  return [label, contentTypes.join('; '), escapeProse([description, ...notes].map(sentence).join(' '))];
}

function parameterRow(parameter: Parameter): string[] {
  return [
    code(parameter.name),
    parameter.required === true && parameter.in !== 'path' ? `${parameter.in}, required` : parameter.in,
    escapeProse(parameter.description),
  ];
}

const parameterTable = (parameters: readonly Parameter[]): string =>
  table(['Parameter', 'In', 'Description'], parameters.map(parameterRow));
const identityOf = (parameter: Parameter): string => parameterRow(parameter).join();

/** The parameters that three or more routes describe alike. Routes refer to them by name, so no two share one. */
function commonParameters(operations: readonly Operation[]): Parameter[] {
  const uses = Map.groupBy(
    operations.flatMap(({ parameters }) => parameters),
    identityOf,
  );
  const frequent = [...uses.values()].filter((group) => group.length >= 3).map((group) => group[0]!);
  return [...Map.groupBy(frequent, ({ name }) => name).values()]
    .map((group) => group[0]!)
    .sort((left, right) => left.in.localeCompare(right.in, 'en'));
}

function routeSection(route: Route, operation: Operation, common: readonly Parameter[]): string {
  const { parameters, requestBody, responses } = operation;
  const isCommon = (parameter: Parameter): boolean => common.map(identityOf).includes(identityOf(parameter));
  // The heading already names those in the path.
  const commonNames = parameters
    .filter((parameter) => isCommon(parameter) && parameter.in !== 'path')
    .map(({ name }) => code(name));
  const messages = Object.entries(responses)
    .filter(([status]) => status !== 'default')
    .map(([status, response]) => messageRow(status, response));
  if (requestBody !== undefined) messages.unshift(messageRow('request', requestBody));
  const access = route.right === null ? 'It needs no API token.' : `It needs the right ${code(route.right)}.`;
  return blocks(
    `### ${titleOf(route)}`,
    `${escapeProse(`${sentence(route.summary)} ${route.details}`)} ${access}`,
    parameterTable(parameters.filter((parameter) => !isCommon(parameter))),
    commonNames.length === 0 ? '' : `[Common parameters](#common-parameters): ${commonNames.join(', ')}.`,
    table(['Message', 'Content', 'Description'], messages),
  );
}

function schemaSection([name, schema]: readonly [string, Schema]): string {
  const rows = Object.entries(schema.properties ?? {}).map(([field, type]) => [
    code(schema.required?.includes(field) === true ? field : `${field}?`),
    typeText(type),
    escapeProse(type.description ?? ''),
  ]);
  const shape =
    rows.length === 0 ? sentence(typeText(schema)) : table(['Field', 'Type', 'Description'], rows);
  return blocks(`### ${name}`, escapeProse(schema.description ?? ''), shape);
}

export function httpReference(): string {
  const options = { version: '', isOpen: false };
  const routes = allRoutes({ ...options, metrics: new GatewayMetrics() });
  const { paths, components } = openApi(routes, options) as unknown as OpenApiDocument;
  const operationOf = (route: Route): Operation => paths[pathOf(route)]![route.method.toLowerCase()]!;
  const common = commonParameters(routes.map(operationOf));
  const overview = routes.map((route) => [
    `[${code(titleOf(route))}](#${slug(titleOf(route))})`,
    route.summary,
  ]);
  const agentRows = Object.entries(AGENT_ROUTES).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, description]) => [
      code(`${method} ${path}`),
      escapeProse(description),
    ]),
  );
  return blocks(
    '## Gateway routes',
    table(['Route', 'Description'], overview),
    '### Common parameters',
    parameterTable(common),
    routes.map((route) => routeSection(route, operationOf(route), common)),
    '## Schemas',
    Object.entries(components.schemas).map(schemaSection),
    '## Agent routes',
    'Every method but GET needs the agent token, as `Authorization: Bearer TOKEN`. An error is `{"error":{"code","message"}}`. [Fault injection API](fault-api.md) lists the fields of a fault.',
    table(['Route', 'Description'], agentRows),
  );
}
