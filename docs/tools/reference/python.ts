/** The reference of the Python client, from the signatures and docstrings that describe_client.py reports. */

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { ROOT } from '../files.ts';
import { blocks, code, fenced, prose } from '../markdown.ts';

interface Described {
  readonly name: string;
  readonly signature: string;
  readonly doc: string;
  readonly members?: readonly Described[];
}

/** Lines of the form `name: text` describe arguments, and become a list. */
function docText(doc: string): string {
  const paragraphs = doc.split('\n\n').map((paragraph) => {
    if (paragraph.startsWith('    ')) return fenced('python', paragraph.replace(/^ {4}/gm, ''));
    const items = /^[a-z_]+: /.test(paragraph) ? paragraph.replace(/^([a-z_]+): /gm, '- `$1`: ') : paragraph;
    return prose(items.replace(/\n(?!- ) */g, ' '));
  });
  return blocks(paragraphs);
}

function section(heading: string, { signature, doc }: Described): string {
  return blocks(heading, signature === '' ? '' : fenced('python', signature), docText(doc));
}

export function pythonReference(): string {
  const output = execFileSync('python3', ['-B', join(import.meta.dirname, 'describe_client.py')], {
    encoding: 'utf8',
    env: { ...process.env, PYTHONPATH: join(ROOT, 'clients/python/src') },
  });
  const exported: readonly Described[] = JSON.parse(output);
  const sections = exported.map((described) => {
    const { name, members = [] } = described;
    // An asyncio class omits the members that its synchronous counterpart already documents.
    const twin = exported.find((other) => `Async${other.name}` === name);
    const shared = members.filter((member) =>
      twin?.members?.some((other) => other.name === member.name && [other.doc, ''].includes(member.doc)),
    );
    const names = shared.map((member) => code(member.name)).join(', ');
    return blocks(
      section(`## ${name}`, described),
      twin === undefined || names === '' ? '' : `As in ${code(twin.name)}: ${names}.`,
      members
        .filter((member) => !shared.includes(member))
        .map((member) => section(`### ${name}.${member.name}`, member)),
    );
  });
  return blocks(sections);
}
