// Reads from a library's sources how many parameters each function and method has that a program can reach.

import { existsSync } from 'node:fs';
import { join, relative } from 'node:path';
import { ROOT } from '../../docs/tools/files.ts';
import { exportsOf, resolve, type Source, sourceOf } from '../../docs/tools/reference/sources.ts';

const ENTRIES = ['core/index.ts', 'core/rpc.ts', 'core/testing/index.ts'];

/** The fields of a syntax node that lead to further public declarations. A function's body is not followed. */
const CHILD_FIELDS = [
  'body',
  'members',
  'properties',
  'declarations',
  'init',
  'value',
  'superClass',
  'extends',
  'expression',
  'callee',
  'typeAnnotation',
  'typeName',
  'typeArguments',
  'typeParameters',
  'params',
  'types',
  'elementType',
] as const;

interface SyntaxNode extends Partial<Record<(typeof CHILD_FIELDS)[number], SyntaxNode | SyntaxNode[]>> {
  readonly type: string;
  readonly name?: string;
  readonly kind?: string;
  readonly key?: SyntaxNode;
  readonly parameters?: SyntaxNode[];
  readonly returnType?: SyntaxNode;
}

interface Signature {
  /** The shortest of the paths that lead to the function. */
  readonly name: string;
  /** The most that one of its overloads has. */
  readonly parameters: number;
}

/** The keys are paths such as `Client.lock().release`, since a class that is not exported may change its name. */
export function signaturesOf(folder: string): Map<string, Signature> {
  const functions = new Map<string, { readonly node: SyntaxNode; readonly parameters: number }>();
  const names = new Map<SyntaxNode, string>();
  const visit = (
    parent: string,
    source: Source,
    node: SyntaxNode,
    ancestors: readonly SyntaxNode[],
  ): void => {
    if (ancestors.includes(node) || (node.key && node.key.name === undefined)) return;
    const path = node.key ? `${parent}.${node.key.name}` : parent;
    const follow = (children: unknown, childPath = path, childSource = source): void => {
      for (const child of [children].flat() as (SyntaxNode | undefined)[])
        if (child?.type) visit(childPath, childSource, child, [...ancestors, node]);
    };
    if (node.type === 'Identifier') {
      const declaration = resolve(source, node.name as string);
      follow(declaration?.node, path, declaration?.source);
    } else if (node.kind === 'get') follow(node.returnType);
    else if (/Function|Method|CallSignature/.test(node.type)) {
      const { length } = (node.params ?? node.parameters) as SyntaxNode[];
      if (path.length <= (names.get(node) ?? path).length) names.set(node, path);
      if (node.kind !== 'constructor' && length >= (functions.get(path)?.parameters ?? 0))
        functions.set(path, { node, parameters: length });
      follow(node.returnType ?? node.typeAnnotation, `${path}()`);
    } else for (const field of CHILD_FIELDS) follow(node[field]);
  };
  for (const entry of ENTRIES.map((name) => join(folder, name)).filter((path) => existsSync(path)))
    for (const { name, source, node } of exportsOf(sourceOf(relative(ROOT, entry))))
      visit(name, source, node as SyntaxNode, []);
  return new Map(
    [...functions].map(([path, { node, parameters }]) => [
      path,
      { name: names.get(node) as string, parameters },
    ]),
  );
}
