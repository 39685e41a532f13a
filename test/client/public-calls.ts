// Reads from the library's declarations each function and method that a program can reach, with its options.

import {
  exportsOf,
  resolve,
  type Source,
  type Syntax,
  sourceOf,
  textOf,
} from '../../docs/tools/reference/sources.ts';

const ENTRIES = ['core/index.ts', 'core/rpc.ts', 'core/testing/index.ts'];

/** The fields of a syntax node that lead to further public declarations. A function's body is not followed. */
const CHILD_FIELDS = [
  'body',
  'members',
  'extends',
  'expression',
  'typeAnnotation',
  'typeName',
  'typeArguments',
  'params',
  'types',
] as const;

interface SyntaxNode
  extends Syntax,
    Partial<Record<(typeof CHILD_FIELDS)[number], SyntaxNode | SyntaxNode[]>> {
  readonly type: string;
  readonly name?: string;
  readonly kind?: string;
  readonly key?: SyntaxNode;
  readonly left?: SyntaxNode;
  readonly parameters?: SyntaxNode[];
  readonly returnType?: SyntaxNode;
}

/** The fields of a call's parameter `options`; null if it has none. */
type Options = readonly string[] | null;

const nodesOf = (children: unknown): SyntaxNode[] =>
  ([children].flat() as (SyntaxNode | undefined)[]).filter((child): child is SyntaxNode =>
    Boolean(child?.type),
  );

/** The names of the fields that a type declares. */
function fieldsOf(source: Source, node: SyntaxNode): string[] {
  if (node.key) return [node.key.name as string];
  if (node.type === 'Identifier') {
    // A type parameter declares no fields.
    if (source.text.includes(`<${node.name} extends `)) return [];
    const declaration = resolve(source, node.name as string);
    if (declaration === undefined) throw new Error(`Cannot find the type ${node.name} in ${source.path}`);
    return fieldsOf(declaration.source, declaration.node as SyntaxNode);
  }
  if (textOf(source, node).startsWith('Pick<'))
    return Array.from(textOf(source, node).matchAll(/'(\w+)'/g), ([, name]) => name as string);
  return CHILD_FIELDS.flatMap((field) => nodesOf(node[field])).flatMap((child) => fieldsOf(source, child));
}

function optionsOf(source: Source, node: SyntaxNode): Options {
  const parameters = nodesOf(node.params ?? node.parameters).map((parameter) => parameter.left ?? parameter);
  const [type] = nodesOf(parameters.find(({ name }) => name === 'options')?.typeAnnotation);
  return type ? [...new Set(fieldsOf(source, type))] : null;
}

/** The keys are the shortest paths to the calls, such as `KeyValues.put` or `Client.logs.trim`. */
export function publicCalls(): Map<string, Options> {
  const found = new Map<SyntaxNode, readonly [string, Options]>();
  const visit = (
    parent: string,
    source: Source,
    node: SyntaxNode,
    ancestors: readonly SyntaxNode[],
  ): void => {
    if (ancestors.includes(node) || (node.key && node.key.name === undefined)) return;
    const path = node.key ? `${parent}.${node.key.name}` : parent;
    const follow = (children: unknown, childPath = path, childSource = source): void => {
      for (const child of nodesOf(children)) visit(childPath, childSource, child, [...ancestors, node]);
    };
    if (node.type === 'Identifier') {
      const declaration = resolve(source, node.name as string);
      follow(declaration?.node, path, declaration?.source);
    } else if (node.kind === 'get') follow(node.returnType);
    else if (/FunctionDeclaration|Method/.test(node.type)) {
      if (path.length <= (found.get(node)?.[0] ?? path).length)
        found.set(node, [path, optionsOf(source, node)]);
      follow(node.returnType ?? node.typeAnnotation, `${path}()`);
    } else for (const field of CHILD_FIELDS) follow(node[field]);
  };
  for (const entry of ENTRIES)
    for (const { name, source, node } of exportsOf(sourceOf(entry)))
      visit(name, source, node as SyntaxNode, []);
  return new Map(found.values());
}
