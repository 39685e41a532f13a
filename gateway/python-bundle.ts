/**
 * Joins the package in clients/python into the single file that gateways serve. It relies on ruff's formatting instead
 * of a parser, so that a checkout needs no Python.
 *
 * The modules share one namespace, so a top-level name must mean the same in all of them, and their imports must not
 * rename.
 */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const NOTICE = '# Generated from clients/python: edit the package, not this file. MIT License.';
const IMPORT = /^(?:import (.+)|from (\.*)(\S*) import (\([^)]*\)|.+))\n/gm;
/** The docstring, and the imports that follow it. */
const HEAD = new RegExp(`^"""([^]*?)"""((?:\n|${IMPORT.source})*)`, 'm');
const DEFINITION = /^(?:(?:async def|def|class) (\w+)|(\w+)(?:: .+)? = )/gm;

export function bundlePython(folder = join(import.meta.dirname, '../clients/python/src/bramble')): string {
  const imports = new Set<string>();
  const sections = new Map<string, string>();
  /** The module that defines each name, or the statement that imports it. */
  const origins = new Map<string, string>();
  const entry = join(folder, '__init__.py');

  const bind = (path: string, name: string, origin: string): void => {
    const other = origins.get(name) ?? origin;
    if (other !== origin) throw new Error(`Cannot bundle ${path}: ${other} also defines ${name}`);
    origins.set(name, origin);
  };

  /** Adds a module after those that it imports, and returns its docstring. */
  const add = (path: string): string => {
    const source = readFileSync(path, 'utf8').replaceAll('\r\n', '\n');
    const [head = '', docstring = '', statements = ''] = HEAD.exec(source) ?? [];
    const body = source.slice(head.length).trim();
    if (statements.includes(' as ') || /^ *from \./m.test(body))
      throw new Error(`Cannot bundle ${path}: an import renames, or is not at the top`);
    for (const [, plain, dots = '', module = '', names = ''] of statements.matchAll(IMPORT)) {
      if (plain !== undefined) {
        // `import a.b` binds only the name a.
        const [name = ''] = plain.split('.');
        bind(path, name, `import ${name}`);
        imports.add(`import ${plain}`);
      } else if (dots === '') {
        for (const [name] of names.matchAll(/\w+/g)) {
          const statement = `from ${module} import ${name}`;
          bind(path, name, statement);
          imports.add(statement);
        }
      } else {
        const base = join(path, '../'.repeat(dots.length), ...module.split('.'));
        const imported = existsSync(`${base}.py`) ? `${base}.py` : join(base, '__init__.py');
        if (!sections.has(imported)) add(imported);
      }
    }
    for (const [, declared, assigned = ''] of body.replace(/""".*?"""/gs, '').matchAll(DEFINITION))
      bind(path, declared ?? assigned, path);
    const purpose = path === entry ? [] : docstring.trim().split('\n');
    const comment = ['-'.repeat(118), ...purpose].map((line) => `# ${line}`.trimEnd()).join('\n');
    sections.set(path, `${comment}\n\n${body}\n`);
    return docstring;
  };

  const docstring = add(entry);
  // Sorting puts `from __future__` first, as Python requires.
  return [`${NOTICE}\n"""${docstring}"""\n\n${[...imports].sort().join('\n')}\n`, ...sections.values()].join(
    '\n\n',
  );
}
