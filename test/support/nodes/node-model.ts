// Compares the /etc/bramble that site.yml has written on a single node with the commands' model of a node.

import { readFileSync, writeFileSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { formatJson } from '#host/installation/files.ts';
import { initialFiles, NodeConfig, SECRET_READERS } from '#host/installation/node-config.ts';
import { BACKUP_DEFAULTS, FIELDS, type JsonFiles, type ServerFile } from '#host/installation/schema.ts';
import { temporaryFolder } from '../processes.ts';
import type { Bed, TestNode } from './bed.ts';

export async function compareWithModel(t: ExecutionContext, bed: Bed, node: TestNode): Promise<void> {
  const read = (name: string): Promise<string> => bed.on(node, `cat /etc/bramble/${name}`);
  const config = new NodeConfig(temporaryFolder(t));
  for (const file of Object.keys(FIELDS) as (keyof JsonFiles)[]) {
    const text = await read(`${file}.json`);
    writeFileSync(config.path(`${file}.json`), text);
    const types = Object.entries(JSON.parse(text)).map(([name, value]) => [
      name,
      Array.isArray(value) ? 'list' : typeof value,
    ]);
    t.like(
      FIELDS[file],
      Object.fromEntries(types),
      `the model knows each field of ${file}.json, and its type`,
    );
  }
  t.like(config.read('backup'), BACKUP_DEFAULTS);

  const { node: name, listen, cluster } = config.read('server') as ServerFile;
  const secrets = {
    key: await read('cluster.key'),
    agentToken: await read('agent.token'),
    apiTokens: await read('tokens.json'),
  };
  const expected = initialFiles(
    { node: name, listen, cluster, peers: [`${name}=${listen}`] },
    [listen],
    secrets,
  );
  // Only a node without Ansible follows the members by itself.
  expected['agent.env'] = expected['agent.env'].replace(/^BRAMBLE_MEMBERS_FILE=.*\n/m, '');
  // Each gives a key file its own comment.
  const content = (text: string): string => text.replace(/^#.*\n/gm, '');
  for (const [file, text] of Object.entries(expected)) t.is(content(await read(file)), content(text), file);
  for (const [file, user] of Object.entries(SECRET_READERS))
    t.is(await bed.on(node, `stat --format '%U %a' /etc/bramble/${file}`), `${user} 600\n`, file);

  t.deepEqual(config.setMembers([listen]), []);
  t.is(readFileSync(config.path('client.json'), 'utf8'), formatJson({ ...config.read('client') }));
}
