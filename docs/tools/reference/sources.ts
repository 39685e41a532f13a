/** Reads declarations and their doc comments from TypeScript sources, and follows imports and exports by name. */

import { dirname, join } from 'node:path';
import { parse } from '@babel/parser';
import { readText } from '../files.ts';

export type Statement = ReturnType<typeof parse>['program']['body'][number];

export interface Syntax {
  readonly start?: number | null;
  readonly end?: number | null;
  readonly loc?: Statement['loc'];
  readonly leadingComments?: Statement['leadingComments'];
}

export interface Source {
  readonly path: string;
  readonly text: string;
  readonly statements: readonly Statement[];
}

export interface Declaration {
  readonly name: string;
  readonly source: Source;
  readonly node: Statement;
  readonly doc: string;
}

const sources = new Map<string, Source>();

export function sourceOf(path: string): Source {
  if (!sources.has(path)) {
    const text = readText(path);
    const { body } = parse(text, { sourceType: 'module', plugins: ['typescript'] }).program;
    sources.set(path, { path, text, statements: body });
  }
  return sources.get(path) as Source;
}

/** The source text of a node, without the indentation of its first line. */
export function textOf({ text }: Source, { start, end }: Syntax): string {
  const indent = /^ */.exec(text.slice(text.lastIndexOf('\n', start!) + 1))![0];
  return text.slice(start!, end!).replaceAll(`\n${indent}`, '\n');
}

/** A comment that a blank line separates from the node, such as a file's header, does not document it. */
export function docOf({ leadingComments, loc }: Syntax): string {
  const comment = leadingComments?.at(-1);
  if (comment?.type !== 'CommentBlock' || !comment.value.startsWith('*')) return '';
  if (comment.loc!.end.line < loc!.start.line - 1) return '';
  return comment.value.replace(/^ *\* ?/gm, '').trim();
}

function nameOf(node: Statement): string | undefined {
  const id = node.type === 'VariableDeclaration' ? node.declarations[0]?.id : 'id' in node ? node.id : null;
  return id?.type === 'Identifier' ? id.name : undefined;
}

function declarationsOf(source: Source): Declaration[] {
  return source.statements.flatMap((statement) => {
    const node = statement.type === 'ExportNamedDeclaration' ? statement.declaration : statement;
    const name = node ? nameOf(node) : undefined;
    return node && name !== undefined ? [{ name, source, node, doc: docOf(statement) }] : [];
  });
}

function importedSource(source: Source, specifier: string): Source {
  return sourceOf(join(dirname(source.path), specifier));
}

/** Finds what a name refers to in a file. Returns undefined for globals and for names from packages. */
export function resolve(source: Source, name: string): Declaration | undefined {
  const localDeclaration = declarationsOf(source).find((declaration) => declaration.name === name);
  if (localDeclaration !== undefined) return localDeclaration;
  for (const statement of source.statements) {
    if (!('specifiers' in statement) || !statement.source?.value.startsWith('.')) continue;
    for (const specifier of statement.specifiers ?? []) {
      const [original, alias = original] = textOf(source, specifier)
        .replace(/^type /, '')
        .split(' as ');
      if (alias === name) return resolve(importedSource(source, statement.source.value), original!);
    }
  }
  return undefined;
}

export function exportsOf(source: Source): Declaration[] {
  return source.statements.flatMap((statement) => {
    if (statement.type === 'ExportAllDeclaration')
      return exportsOf(importedSource(source, statement.source.value));
    if (statement.type !== 'ExportNamedDeclaration') return [];
    const names = statement.declaration
      ? [nameOf(statement.declaration)!]
      : statement.specifiers.map(({ exported }) => textOf(source, exported));
    return names.map((name) => {
      const declaration = resolve(source, name);
      if (declaration === undefined) throw new Error(`Cannot find ${name}, which ${source.path} exports`);
      return { ...declaration, name };
    });
  });
}
