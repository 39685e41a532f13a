// A reader who follows a link of the tutorial's "Next" table has done the tutorial, and nothing else.

import { join } from 'node:path';
import test from 'ava';
import { readText } from '../../docs/tools/files.ts';

const [, next = ''] = readText('docs/tutorial.md').split('\n## Next\n');
const LINKS = [...next.matchAll(/\]\(([^#)]+)(?:#([^)]+))?\)/g)];

/** The shell blocks of a page, from the heading with this anchor on. */
function commandsFrom(path: string, anchor: string | undefined): string {
  const page = readText(join('docs', path));
  const start =
    anchor === undefined ? 0 : page.search(new RegExp(`^#+ ${anchor.replaceAll('-', '\\W+')}$`, 'im'));
  return [...page.slice(start).matchAll(/^```sh\n(.*?)^```/gms)].map(([, code]) => code).join('');
}

test('the tutorial’s next steps set each variable that they use, and ask for the sudo password', (t) => {
  for (const [, path, anchor] of LINKS) {
    const commands = commandsFrom(path!, anchor);
    t.not(commands, '', path);
    const expanded = commands.replace(/<<'END'\n.*?^END$/gms, '').replace(/'[^']*'/g, '');
    for (const [, name] of expanded.matchAll(/\$\{?([a-z]\w*)/g))
      t.regex(expanded, new RegExp(`\\b${name}=`), `${path} uses $${name}`);
    for (const [command] of commands.matchAll(/^ansible-playbook .*/gm))
      t.regex(command, /--ask-become-pass/, path);
  }
});
