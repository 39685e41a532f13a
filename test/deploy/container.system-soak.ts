// The container image under runc, with the commands, environment and mounts of the Compose file.

import test from 'ava';
import { ComposeProject } from '../support/containers/compose.ts';
import { ContainerNetwork } from '../support/containers/network.ts';
import { imageArchive, unpackImage } from '../support/containers/runtime.ts';

const SERVERS = ['n1', 'n2', 'n3'];

test('image: three servers of the Compose file form a cluster, take a write and stop cleanly on SIGTERM', async (t) => {
  const image = await unpackImage(t, await imageArchive(t));
  const project = new ComposeProject(t, image, await ContainerNetwork.create(t));
  t.like(await project.run('keys').process.ended, {
    code: 0,
    stderr: 'Created cluster key /keys/cluster/cluster.key. Use it for servers only.\n',
  });

  const n1 = await project.start('n1', 11);
  await n1.process.errorLine(/Cannot resolve .*n3/);
  await project.start('n2', 12);
  await project.start('n3', 13);
  for (const name of SERVERS) await project.whenHealthy(name);
  await n1.output('bramble', 'lock', 'door', '--', 'bramble', 'kv', 'put', 'greeting', 'hello');
  t.regex(await project.container('n3').output('bramble', 'kv', 'get', 'greeting'), /^hello\n?$/);

  t.is(await n1.output('cat', '/proc/1/comm'), 'tini\n');
  t.true((await n1.output('getent', 'ahosts', 'n2')).startsWith(project.address('n2')));
  t.is(await n1.output('id', '-un'), 'bramble\n');
  t.regex(await n1.output('cat', '/proc/mounts'), /^\S+ \/ \S+ ro,/m);
  // Only the kernel's lock, taken by flock, is visible from another container.
  const { stderr } = await project.run('n1').process.ended;
  t.regex(stderr, /another process has it open/);

  for (const name of SERVERS) {
    const { process } = project.container(name);
    t.is(await project.stop(name), 0);
    t.regex(process.stderr, /stopping.*SIGTERM/);
  }
});
