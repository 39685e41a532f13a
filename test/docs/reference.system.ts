// The reference is current and complete. Completeness is checked against the running product and plain searches of
// the sources, not against the generator's own readers.

import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import test, { type ExecutionContext } from 'ava';
import { connect } from 'bramble';
import { commandHelp } from '#host/parsing/help.ts';
import { ALL_COMMANDS } from '../../bin/commands.ts';
import { ROOT, readText } from '../../docs/tools/files.ts';
import { currentPage, GENERATORS } from '../../docs/tools/reference/pages.ts';
import { sharedGateway } from '../support/gateways.ts';
import { bramble } from '../support/processes.ts';

const gateway = sharedGateway(test);

const page = (name: string): string => readText(`docs/reference/${name}.md`);
const sources = (pattern: string): string => globSync(pattern, { cwd: ROOT }).map(readText).join('\n');
const found = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map((match) => match[1]!);

/** The text from a heading to the next one. */
function section(text: string, heading: string): string {
  return text.split(/^#+ /m).find((part) => part.startsWith(`${heading}\n`)) ?? '';
}

/** `atLeast` guards against a search that no longer finds anything. */
function assertAll(
  t: ExecutionContext,
  names: string[],
  atLeast: number,
  isThere: (name: string) => boolean,
): void {
  t.true(names.length >= atLeast, `only ${names.length} names were found`);
  t.deepEqual([...new Set(names.filter((name) => !isThere(name)))], []);
}

for (const path of Object.keys(GENERATORS)) {
  test(`${path} is current`, (t) => {
    t.true(currentPage(path) === readText(path), 'run: npm run docs:reference');
  });
}

test('the reference has every export of both entry points', async (t) => {
  for (const [entry, name] of Object.entries({ index: 'library', rpc: 'coursework-api' })) {
    const source = readText(`core/${entry}.ts`);
    const types = found(source, /^export (?:type )?\{([^}]*)\}/gm).flatMap((list) =>
      found(list, /(\w+)\s*(?:,|$)/g),
    );
    const values = Object.keys(await import(`#core/${entry}.ts`));
    const names = [...values, ...types, ...found(source, /^export (?:interface|type) (\w+)/gm)];
    const text = page(name);
    assertAll(
      t,
      names,
      15,
      (each) => section(text, each) !== '' || text.includes(`[\`${each}\`](library.md#`),
    );
  }
});

test('the reference has every call of a client', async (t) => {
  const client = await connect({ servers: ['127.0.0.1:7700'], insecure: true });
  t.teardown(() => client.close());
  const methods = (owner: object): string[] =>
    Object.getOwnPropertyNames(owner.constructor === Object ? owner : Object.getPrototypeOf(owner)).filter(
      (name) => name !== 'constructor' && typeof Reflect.get(owner, name) === 'function',
    );
  // The clock has no calls to the cluster, and only the commands use the outer tokens.
  const parts = Object.entries(client).filter(([name]) => !['clock', 'outerTokens'].includes(name));
  const calls = parts.flatMap(([part, value]) => methods(value).map((name) => `${part}.${name}`));
  // The object behind client.logs also implements client.append, client.read and client.tail.
  const isAlias = (call: string): boolean => call.startsWith('logs.') && call.slice(5) in client;
  // It also serves the consumers, with methods that the type of client.logs omits.
  const internal = ['logs.batches'];
  const text = page('library');
  assertAll(
    t,
    [...methods(client), ...calls],
    30,
    (call) => section(text, `client.${call}`) !== '' || isAlias(call) || internal.includes(call),
  );
});

test('the reference has every command, and explains each of its flags there or where it links to', async (t) => {
  const text = page('cli');
  const listed = found(
    (await bramble(t, ['--help'])).stdout.toString(),
    /^ {2}([a-z-]+(?: [a-z-]+(?![a-z|-]))*)/gm,
  );
  assertAll(t, listed, 40, (name) => section(text, `bramble ${name}`) !== '');
  for (const command of ALL_COMMANDS.filter(({ hidden }) => hidden !== true)) {
    const own = section(text, `bramble ${command.words.join(' ')}`);
    const clientFlags = section(text, 'Client flags');
    const linkedFor = (flag: string): string[] =>
      found(own, new RegExp(`^- As in (?:the )?\\[\`?([^\`\\]]+).*\`${flag}\``, 'gm')).map((place) =>
        place === 'client flags' ? clientFlags : section(text, `bramble ${place}`),
      );
    const isExplained = (flag: string): boolean =>
      [own, own.includes('[CLIENT FLAGS]') ? clientFlags : '', ...linkedFor(flag)].some((rows) =>
        new RegExp(`^\\| \`${flag}[ \`]`, 'm').test(rows),
      );
    const flags = found(commandHelp(command).split('\nFlags:')[1]!, /^ {2}(?:-\w, )?(--[a-z-]+)/gm);
    assertAll(t, flags, 1, (flag) => flag === '--help' || isExplained(flag));
  }
});

test('the reference has every route of the gateway and the agent', async (t) => {
  const { paths } = (await (await gateway().ask('/openapi.json')).json()) as {
    paths: Record<string, object>;
  };
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method.toUpperCase()} ${path}`),
  );
  const text = page('http');
  assertAll(t, routes, 20, (route) => section(text, route) !== '');
  const agentPaths = found(sources('agent/**/*.ts'), /'(\/api\/[a-z/-]+|\/\w+z|\/metrics)'/g);
  assertAll(t, agentPaths, 10, (path) => section(text, 'Agent routes').includes(` ${path}\``));
});

test('the reference explains every reason that a gateway lists', async (t) => {
  const table = (await (await gateway().ask('/problems')).json()) as {
    ofTheGateway: { reason: string }[];
    reasonsOfTheServers: string[];
  };
  const reasons = [...table.ofTheGateway.map(({ reason }) => reason), ...table.reasonsOfTheServers];
  const text = page('errors');
  assertAll(t, reasons, 90, (reason) =>
    /\n\n\S.+\n\n(?:.*Definite.* \w.*\n\n)?.*What to do.* \S/.test(section(text, reason)),
  );
});

test('the reference has every metric', (t) => {
  const names = found(sources('agent/metrics/*.ts'), /\b(cluster:bramble_\w+:\w+|bramble_\w*[a-z])\b/g);
  assertAll(t, names, 70, (name) => page('metrics').includes(`| \`${name}\` |`));
});

test('the reference has every Ansible variable', (t) => {
  const names = [
    ...found(sources('ansible/roles/*/defaults/*.yml'), /^(\w+):/gm),
    ...found(sources('ansible/roles/*/meta/argument_specs.yml'), /^ {6}(\w+):/gm),
  ];
  assertAll(t, names, 25, (name) => page('ansible').includes(`| \`${name}\` |`));
});

test('the reference has every name and method of the Python client', (t) => {
  const program = `import bramble
print(*bramble.__all__, *(f"Client.{name}" for name in dir(bramble.Client) if name[0] != "_"))`;
  const names = execFileSync('python3', ['-B', '-c', program], {
    cwd: `${ROOT}clients/python/src`,
    encoding: 'utf8',
  });
  assertAll(t, names.trim().split(' '), 50, (name) => section(page('python'), name) !== '');
});
