/** The reference of the packages `bramble`, `bramble/testing` and `bramble/rpc`: their exports, and the types that those mention. */

import { VERB_NAMES, VERBS } from '../../../core/client/options/verbs.ts';
import { blocks, code, codeBlock, escapeProse, slug, table } from '../markdown.ts';
import {
  type Declaration,
  docOf,
  exportsOf,
  resolve,
  type Source,
  type Statement,
  type Syntax,
  sourceOf,
  textOf,
} from './sources.ts';

type ClassNode = Extract<Statement, { type: 'ClassDeclaration' }>;
type InterfaceNode = Extract<Statement, { type: 'TSInterfaceDeclaration' }>;
type Member = ClassNode['body']['body'][number] | InterfaceNode['body']['body'][number];

/** Converts a doc comment: indented lines are code, and each `@throws` is a paragraph. */
function docText(doc: string): string {
  const paragraphs = doc.split(/\n\n+|\n(?=@)/).map((paragraph) => {
    if (paragraph.startsWith('  ')) return codeBlock('ts', paragraph.replace(/^ {2}/gm, ''));
    return escapeProse(paragraph.replace(/\n(?!- ) */g, ' ').replace(/^@throws (\w+)/, 'Throws `$1`:'))
      .replace(/^(Throws `\w+`): (?=if|when|with|unless)/, '$1 ')
      .replace(/^@returns/, 'Returns');
  });
  return blocks(paragraphs);
}

function isPublic(source: Source, member: Member): boolean {
  return (
    !/^(?:(?:readonly|async|get) )*\*?(?:#|static |private |protected |override |constructor\()/.test(
      textOf(source, member),
    ) && !/@internal|@hidden/.test(docOf(member))
  );
}

function simplifyType(type: string): string {
  return type.replace(/\breadonly (?=\w+\??:)/g, '').replace(/ \| undefined(?=[;,]|$)/gm, '');
}

/** Renders declarations, and collects the types that their signatures mention. */
class Renderer {
  readonly queue: Declaration[];
  /** By class name: the expression through which a program accesses an instance, such as `client.kv` for KeyValues. */
  readonly #receivers = new Map<string, string>();
  readonly #documentedElsewhere: ReadonlySet<Statement>;

  constructor(exported: readonly Declaration[], documentedElsewhere: readonly Declaration[]) {
    this.#documentedElsewhere = new Set(documentedElsewhere.map(({ node }) => node));
    this.queue = exported.filter(({ node }) => !this.#documentedElsewhere.has(node));
  }

  render(declaration: Declaration): string {
    const { name, source, node, doc } = declaration;
    if (node.type === 'ClassDeclaration' || node.type === 'TSInterfaceDeclaration') {
      const heritage = / (?:extends|implements) (.*)/s.exec(
        textOf(source, { ...node, end: node.body.start! }),
      );
      const parents = heritage === null ? '' : `Extends ${this.#linkedType(source, heritage[1]!.trim())}.`;
      const receiver = this.#receivers.get(name) ?? name.replace(/^./, (letter) => letter.toLowerCase());
      return blocks(`### ${name}`, docText(doc), parents, this.#members(source, node.body.body, receiver));
    }
    // This type is computed from the table of verbs, which is easier to read.
    if (name === 'Write')
      return blocks(
        '### Write',
        docText(doc),
        verbTable(),
        `Fields: ${this.#linkedType(source, 'WriteFields')}`,
      );
    const text = node.type === 'VariableDeclaration' ? constantText(declaration) : signature(source, node);
    return blocks(`### ${name}`, this.#signature(source, text), docText(doc));
  }

  #members(source: Source, members: readonly Member[], receiver: string): string {
    const rows: string[][] = [];
    const sections: string[] = [];
    const nestedSections: string[] = [];
    for (const member of members.filter((candidate) => isPublic(source, candidate))) {
      const key = 'key' in member ? textOf(source, member.key) : '';
      const path = 'computed' in member && member.computed ? `${receiver}[${key}]` : `${receiver}.${key}`;
      const doc = docText(docOf(member));
      const type = typeOf(member);
      const nested = type?.type === 'TSTypeLiteral' ? type.members : [];
      if (nested.some((inner) => inner.type === 'TSMethodSignature')) {
        rows.push([code(key), '', doc]);
        nestedSections.push(this.#members(source, nested, path));
      } else if (isMethod(member)) {
        sections.push(blocks(`#### ${path}`, this.#signature(source, signature(source, member)), doc));
      } else {
        const text = type === undefined ? '' : simplifyType(textOf(source, type));
        if (receiver === 'client') this.#receivers.set(text, path);
        const optionalMark = 'optional' in member && member.optional ? '?' : '';
        rows.push([code(key + optionalMark), text === '' ? '' : this.#linkedType(source, text), doc]);
      }
    }
    return blocks(table(['Field', 'Type', 'Description'], rows), sections, nestedSections);
  }

  #signature(source: Source, text: string): string {
    const links = this.#mentionedTypes(source, text).map((name) => `[${name}](#${slug(name)})`);
    return blocks(
      codeBlock('ts', simplifyType(text)),
      links.length === 0 ? '' : `Types: ${links.join(', ')}`,
    );
  }

  #linkedType(source: Source, type: string): string {
    const bare = type.replace(/\/\*.*?\*\//gs, '').replace(/\s+/g, ' ');
    const [first] = this.#mentionedTypes(source, bare);
    return first === undefined ? code(bare) : `[${code(bare)}](#${slug(first)})`;
  }

  /** Returns the type names in `text` that this page documents, and queues any that are not queued yet. */
  #mentionedTypes(source: Source, text: string): string[] {
    const bare = text.replace(/\/\*.*?\*\/|'[^']*'|^type \w+/gs, '');
    return [...new Set(bare.match(/\b[A-Z][a-z]\w*\b(?!\()/g))].flatMap((name) => {
      const declaration = resolve(source, name);
      if (declaration === undefined || this.#documentedElsewhere.has(declaration.node)) return [];
      const queued = this.queue.find(({ node }) => node === declaration.node);
      const isInternal = declaration.node.type === 'ClassDeclaration' && declaration.doc === '';
      if (queued === undefined && isInternal) return [];
      if (queued === undefined) this.queue.push(declaration);
      return [(queued ?? declaration).name];
    });
  }
}

function verbTable(): string {
  const rows = VERB_NAMES.map((verb) => {
    const { summary, required, optional, result } = VERBS[verb];
    return [
      code(`{ ${[verb, ...required].join(', ')} }`),
      optional.map(code).join(', '),
      result,
      `${summary}.`,
    ];
  });
  return table(['Write', 'Optional fields', 'Result', 'Description'], rows);
}

function isMethod(member: Member): boolean {
  return 'kind' in member && member.kind === 'method';
}

function typeOf(member: Member) {
  const annotation =
    'returnType' in member ? member.returnType : 'typeAnnotation' in member ? member.typeAnnotation : null;
  return annotation?.type === 'TSTypeAnnotation' ? annotation.typeAnnotation : undefined;
}

/** A declaration without its body. */
function signature(source: Source, node: Statement | Member): string {
  const body = 'params' in node && 'body' in node ? (node.body as Syntax) : null;
  const text = textOf(source, { start: node.start!, end: body?.start ?? node.end! });
  return text.replace(/^(?:async )?\*?/, '').replace(/[; ]+$/, '');
}

/**
 * Returns a constant's declaration. A long initializer is omitted, because the errors and limits pages show those
 * tables.
 */
function constantText({ source, node }: Declaration): string {
  const text = textOf(source, node);
  return text.split('\n').length > 14 || text.length > 400 ? text.replace(/ =[ \n].*/s, '') : text;
}

function groupOf({ name, node }: Declaration, hasMethods: boolean): string {
  if (node.type === 'FunctionDeclaration') return 'Functions';
  if (name.endsWith('Error')) return 'Error classes';
  if (node.type === 'VariableDeclaration') return 'Constants';
  if (hasMethods || node.type === 'ClassDeclaration') return 'Objects';
  return name.endsWith('Options') ? 'Options' : 'Types';
}

const GROUPS = ['Objects', 'Functions', 'Options', 'Types', 'Error classes', 'Constants'];

/** Renders the exports of the modules `entries`, except for those in `documentedElsewhere`. */
function packageReference(entries: readonly string[], documentedElsewhere: readonly Declaration[]): string {
  const renderer = new Renderer(
    entries.flatMap((entry) => exportsOf(sourceOf(entry))),
    documentedElsewhere,
  );
  // Client comes first, because its fields name the other objects.
  renderer.queue.sort((left, right) => Number(right.name === 'Client') - Number(left.name === 'Client'));
  const sections: { name: string; group: string; text: string }[] = [];
  for (const declaration of renderer.queue) {
    const text = renderer.render(declaration);
    sections.push({ name: declaration.name, group: groupOf(declaration, text.includes('\n#### ')), text });
  }
  const rank = ({ name, text }: (typeof sections)[number]): string =>
    /^(?:Client|connect)$/.test(name) ? '' : `${text.includes('#### client.') ? 0 : 1}${name.toLowerCase()}`;
  sections.sort((left, right) => (rank(left) < rank(right) ? -1 : 1));
  return blocks(
    GROUPS.flatMap((title) => {
      const texts = sections.filter(({ group }) => group === title).map(({ text }) => text);
      return texts.length === 0 ? [] : [`## ${title}`, ...texts];
    }),
  );
}

export function libraryReference(): string {
  return packageReference(['core/index.ts', 'core/testing/index.ts'], []);
}

export function courseworkReference(): string {
  const library = exportsOf(sourceOf('core/index.ts'));
  const shared = exportsOf(sourceOf('core/rpc.ts'))
    .filter(({ node }) => library.some((other) => other.node === node))
    .map(({ name }) => `[${code(name)}](library.md#${slug(name)})`);
  return blocks(
    packageReference(['core/rpc.ts'], library),
    '## Shared with the library',
    `${shared.join(', ')}.`,
  );
}
