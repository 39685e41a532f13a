/** The reference of the Python client, from the signatures and docstrings that describe_client.py reports. */

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { ROOT } from '../files.ts';
import { blocks, code, codeBlock, escapeProse } from '../markdown.ts';

interface PythonSymbol {
  readonly name: string;
  readonly signature: string;
  readonly doc: string;
  readonly members?: readonly PythonSymbol[];
}

/** Lines of the form `name: text` describe arguments, and become a list. */
function docText(doc: string): string {
  const paragraphs = doc.split('\n\n').map((paragraph) => {
    if (paragraph.startsWith('    ')) return codeBlock('python', paragraph.replace(/^ {4}/gm, ''));
    const items = /^[a-z_]+: /.test(paragraph) ? paragraph.replace(/^([a-z_]+): /gm, '- `$1`: ') : paragraph;
    return escapeProse(items.replace(/\n(?!- ) */g, ' '));
  });
  return blocks(paragraphs);
}

function section(heading: string, { signature, doc }: PythonSymbol): string {
  return blocks(heading, signature === '' ? '' : codeBlock('python', signature), docText(doc));
}

export function pythonReference(): string {
  const output = execFileSync('python3', ['-B', join(import.meta.dirname, 'describe_client.py')], {
    encoding: 'utf8',
    env: { ...process.env, PYTHONPATH: join(ROOT, 'clients/python/src') },
  });
  const exported: readonly PythonSymbol[] = JSON.parse(output);
  const sections = exported.map((symbol) => {
    const { name, members = [] } = symbol;
    // An asyncio class omits the members that its synchronous counterpart already documents.
    const syncClass = exported.find((other) => `Async${other.name}` === name);
    const sharedMembers = members.filter((member) =>
      syncClass?.members?.some((other) => other.name === member.name && [other.doc, ''].includes(member.doc)),
    );
    const names = sharedMembers.map((member) => code(member.name)).join(', ');
    return blocks(
      section(`## ${name}`, symbol),
      syncClass === undefined || names === '' ? '' : `As in ${code(syncClass.name)}: ${names}.`,
      members
        .filter((member) => !sharedMembers.includes(member))
        .map((member) => section(`### ${name}.${member.name}`, member)),
    );
  });
  return blocks(sections);
}
