/** Describes the gateway in OpenAPI 3.1, from the routes and schemas by which it serves requests. */

import * as z from 'zod';
import { Bytes, ProblemDetails, Switch } from '../http/schemas.ts';
import type { Route } from './route.ts';
import type { Form, Parameter, ResponseSpec } from './route-spec.ts';

type JsonSchema = Record<string, unknown>;

const PROBLEM = {
  description: 'An error (RFC 9457). If `mayHaveHappened` is false, the request had no effect.',
  type: 'application/problem+json',
};

/** Converts schemas to JSON Schema, and collects the named ones. */
class Components {
  readonly schemas: Record<string, unknown> = {};

  convert(schema: z.ZodType): JsonSchema {
    // Wrap the schema in an object, so that zod emits a named schema as a `$ref`.
    const converted = z.toJSONSchema(z.object({ schema }), { io: 'input' });
    const { properties, $defs } = JSON.parse(JSON.stringify(converted, simplifyForGenerators));
    Object.assign(this.schemas, $defs);
    return properties.schema;
  }
}

/** Rewrites what zod emits in the form that code generators handle best. */
function simplifyForGenerators(key: string, value: unknown): unknown {
  if (key === '$ref') return String(value).replace('#/$defs/', '#/components/schemas/');
  if (key === 'readOnly' || key === 'propertyNames' || (key === 'id' && typeof value === 'string'))
    return undefined;
  const { anyOf, ...rest } = (value ?? {}) as { readonly anyOf?: readonly JsonSchema[] };
  if (anyOf === undefined) return value;
  const [first, second] = anyOf;
  // A reference has no type to extend.
  return second?.type === 'null' && first?.type !== undefined
    ? { ...first, type: [first.type, 'null'], ...rest }
    : { oneOf: anyOf, ...rest };
}

function parameterOf(parameter: Parameter, components: Components): object {
  const { name, in: location, help, schema, isRequired } = parameter;
  return {
    name,
    in: location,
    description: help,
    ...((isRequired || location === 'path') && { required: true }),
    ...(schema === Switch && { allowEmptyValue: true }),
    schema: components.convert(schema),
  };
}

function formParameter(forms: readonly Form[]): object {
  const descriptions = forms.map(({ name, help }) => `\`${name}\`: ${help}`).join('. ');
  return {
    name: 'as',
    in: 'query',
    description: `The form of the response, in place of the header Accept. ${descriptions}.`,
    schema: { type: 'string', enum: forms.map(({ name }) => name) },
  };
}

function responseOf(row: ResponseSpec, forms: readonly Form[], components: Components): object {
  const { help, schema, type = 'application/json', headers = {} } = row;
  const content = (schema === undefined ? forms : [{ type, schema }]).map((form) => {
    const fallback = form.type === 'application/octet-stream' ? Bytes : z.string();
    return [form.type, { schema: components.convert(form.schema ?? fallback) }];
  });
  const headerEntries = Object.entries(headers).map(([name, description]) => [
    name,
    { description, schema: { type: 'string' } },
  ]);
  return {
    description: help,
    ...(headerEntries.length > 0 && { headers: Object.fromEntries(headerEntries) }),
    ...(content.length > 0 && { content: Object.fromEntries(content) }),
  };
}

function operationOf(route: Route, isOpen: boolean, components: Components): object {
  const { id, summary, details, right, body, forms } = route;
  const parameters = route.parameters.map((parameter) => parameterOf(parameter, components));
  const responses = Object.entries(route.responses).map(([status, row]) => [
    status,
    responseOf(row, status === '304' ? [] : (forms ?? []), components),
  ]);
  const content = Object.entries(body?.content ?? {}).map(([type, schema]) => [
    type,
    { schema: components.convert(schema) },
  ]);
  const problem = responseOf(
    { help: PROBLEM.description, type: PROBLEM.type, schema: ProblemDetails },
    [],
    components,
  );
  return {
    operationId: id,
    summary,
    description: details,
    parameters: forms === undefined ? parameters : [...parameters, formParameter(forms)],
    ...(body && {
      requestBody: {
        required: body.isOptional !== true,
        description: body.help,
        content: Object.fromEntries(content),
      },
    }),
    responses: { ...Object.fromEntries(responses), default: problem },
    // An empty security requirement makes authentication optional.
    security: right === null ? [] : [{ token: [] }, { password: [] }, ...(isOpen ? [{}] : [])],
  };
}

/** Returns the OpenAPI document. `isOpen` is true if the gateway requires no API token. */
export function openApi(
  routes: readonly Route[],
  options: { version: string; isOpen: boolean },
): Record<string, unknown> {
  const components = new Components();
  const paths: Record<string, Record<string, object>> = {};
  for (const route of routes) {
    const path = route.path.replaceAll('+}', '}');
    paths[path] = {
      ...paths[path],
      [route.method.toLowerCase()]: operationOf(route, options.isOpen, components),
    };
  }
  return {
    openapi: '3.1.0',
    info: {
      title: 'bramble',
      version: options.version,
      description: 'Locks, append-only logs and small keys of a cluster, through one of its gateways.',
      license: { name: 'MIT', identifier: 'MIT' },
    },
    servers: [{ url: '/' }],
    paths,
    components: {
      schemas: components.schemas,
      securitySchemes: {
        token: { type: 'http', scheme: 'bearer', description: 'One of the gateway’s API tokens.' },
        password: {
          type: 'http',
          scheme: 'basic',
          description: 'Any user name, and an API token as the password.',
        },
      },
    },
  };
}
