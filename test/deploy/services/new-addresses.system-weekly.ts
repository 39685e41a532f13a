import { step } from './step.ts';

step('site.yml follows a move of the nodes and a service to new addresses', async (cluster) => {
  const { bed, deployment } = cluster;
  const moved = (index: number) => ({ ...bed.node(index), address: bed.node(index + 10).address });
  const nodes = [moved(1), moved(2), moved(3)] as const;
  deployment.disconnect();
  for (const [at, old] of cluster.nodes.entries()) {
    // With the same prefix length, the new address would be secondary, and would be deleted with the old one.
    await bed.on(old, `ip address add ${nodes[at]!.address}/25 dev eth0`);
    await bed.on(nodes[at]!, `ip address delete ${old.address}/24 dev eth0`);
  }
  cluster.nodes = nodes;
  await Promise.all(nodes.map((node) => bed.on(node, `bramble init --listen ${node.address}`, 300_000)));
  await cluster.settle();
  cluster.notes = bed.node(74).address;
  cluster.describe();
  await deployment.succeed('site.yml');
});
