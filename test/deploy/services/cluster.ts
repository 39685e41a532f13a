// Three nodes whose inventory declares an address, a service with a folder, a container and a worker, and whose
// controller has a limited API token.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { globSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ServiceRow } from '#service-manager/status/row.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import type { Bed, TestNode } from '../../support/nodes/bed.ts';
import type { Deployment } from '../../support/nodes/deployment.ts';
import { installDocker } from '../../support/nodes/docker.ts';
import { cachedImage, nodeImage } from '../../support/nodes/image.ts';
import { eventually } from '../../support/processes.ts';

const WAIT_MS = 180_000;
export const CREATE_CONTAINER = `set -e; mkdir -p image/bin; cd image; cp /usr/bin/busybox bin; ln -sf busybox bin/sh; ln -sf busybox bin/sleep
tar -c . | docker import - small
docker create --name box --network host --volume /srv/box:/data small sh -c 'trap exit TERM; sleep 9999999 & wait'`;
/** Prints the statuses of a write, and of a lease beyond the token's limit. The nodes have no curl. */
const USE_TOKEN = `python3 -c '
import http.client, json
token = json.load(open("/etc/bramble/tokens.json"))["first"]["token"]
for path in "kv/greeting", "leases/${'ab'.repeat(16)}?lock=door&ttl=2m":
    gateway = http.client.HTTPConnection("127.0.0.1:7780")
    gateway.request("PUT", "/v1/" + path, headers={"Authorization": "Bearer " + token})
    print(gateway.getresponse().status)'`;

/** The entries for each unit template. `address` has only a check, and `notes` is the address of a service. */
export const entries = (address: string, notes: string) => ({
  vip: [
    {
      address,
      check: `test ! -e "/etc/it's broken"`,
      check_interval: '5s',
      check_timeout: '20s',
      ttl: '30s',
    },
    {
      address: notes,
      command: 'sleep infinity',
      folder: '/srv/notes',
      owner: 'pi',
      first: 'pi1',
      exclude: ['cache'],
    },
  ],
  failover: [{ name: 'box', container: 'box', folder: '/srv/box', owner: '1883:1883', first: 'pi2' }],
  work: [
    {
      name: 'echo',
      log: 'jobs',
      flags: '--results results',
      command: "sh -c 'echo $PREFIX$(cat)'",
      environment: { PREFIX: 'done ' },
    },
  ],
});

export class DeclaredCluster {
  readonly bed: Bed;
  readonly deployment: Deployment;
  /** The first has no Docker. */
  nodes: readonly [TestNode, TestNode, TestNode];
  notes: string;
  /** The value of `monitoring_alerts`. With it, the first node runs the monitoring. */
  alerts: object | null = null;
  /** What each folder's file and the worker's results must contain. */
  readonly marks: string[] = [];

  constructor(bed: Bed, deployment: Deployment) {
    this.bed = bed;
    this.deployment = deployment;
    this.nodes = [bed.node(1), bed.node(2), bed.node(3)];
    this.notes = bed.node(73).address;
  }

  /** Installs what an owner must provide. The nodes cannot download it. */
  async prepare(node: TestNode): Promise<void> {
    await this.#installTools(node);
    if (node.name !== 'pi1') await this.bed.on(node, CREATE_CONTAINER);
  }

  async #installTools(node: TestNode): Promise<void> {
    const image = await nodeImage();
    const script = join(ROOT, 'test/support/nodes/packages.sh');
    const tools = await cachedImage(`${basename(image)}+iputils-arping`, script, image, 'iputils-arping');
    execFileSync('scp', ['-q', ...this.bed.sshOptions, ...globSync(`${tools}/*.deb`), `pi@${node.address}:`]);
    await this.bed.on(node, 'dpkg --install ~pi/*.deb');
    if (node.name !== 'pi1') await installDocker(this.bed, node);
  }

  /** Cuts the power of all these nodes, and starts them with new SD cards, which have Docker but no container. */
  async reflash(nodes: readonly TestNode[]): Promise<void> {
    const { bed } = this;
    this.deployment.disconnect();
    await Promise.all(nodes.map((node) => bed.cutPower(node).then(() => bed.wipe(node))));
    await Promise.all(nodes.map((node) => bed.start(node).then(() => this.#installTools(node))));
  }

  describe(more: object = {}, nodes: readonly TestNode[] = this.nodes): void {
    const { vip, failover, work } = entries(this.bed.node(43).address, this.notes);
    const variables = {
      bramble_backup: false,
      bramble_vips: vip,
      containers: failover,
      bramble_services: "{{ [] if inventory_hostname == 'pi1' else containers }}",
      bramble_workers: work,
      ...(this.alerts !== null && { monitoring_alerts: this.alerts }),
      ...more,
    };
    this.deployment.describe(nodes, { prometheus: this.alerts !== null, variables });
  }

  run(line: string): Promise<string> {
    return this.bed.on(this.nodes[1], line);
  }

  onAll(line: string): Promise<string[]> {
    return Promise.all(this.nodes.map((node) => this.bed.on(node, line)));
  }

  /** Changes whenever one of the units restarts. */
  invocations(): Promise<string[]> {
    return this.onAll("systemctl show --property=InvocationID --value 'bramble-*@*' | sort");
  }

  /** Waits until every service is well, with all its nodes. Resolves to a function that gives a service's holder. */
  async settle(): Promise<(name: string) => TestNode> {
    let rows: ServiceRow[] = [];
    const isWell = ({ name, state, on, standbys }: ServiceRow): boolean =>
      ['ok', 'idle'].includes(state) && on.length + standbys.length === (name === 'box' ? 2 : 3);
    const areAllWell = async (): Promise<boolean> => {
      rows = JSON.parse(await this.run('bramble status --json || echo {}')).services ?? [];
      return (rows.length === 4 && rows.every(isWell)) || sleep(2_000, false);
    };
    await eventually(areAllWell, 'all services are well', WAIT_MS).catch(() =>
      assert.fail(JSON.stringify(rows)),
    );
    return (name) => this.nodes.find((node) => node.name === rows.find((row) => row.name === name)?.on[0])!;
  }

  /** Checks that each of these holders has all marks in its service's folder. */
  async checkFolders(holderOf: (name: string) => TestNode): Promise<void> {
    for (const [name, folder] of Object.entries({ [this.notes]: 'notes', box: 'box' }))
      assert.equal(
        await this.bed.on(holderOf(name), `cat /srv/${folder}/marks`),
        `${this.marks.join('\n')}\n`,
      );
  }

  /** Checks that everything works, has its data, and fails over. */
  async verify(): Promise<void> {
    const { bed, marks } = this;
    const services = [
      { template: 'vip', name: bed.node(43).address, file: null },
      { template: 'vip', name: this.notes, file: '/srv/notes/marks' },
      { template: 'failover', name: 'box', file: '/srv/box/marks' },
    ];
    const before = await this.settle();
    const mark = `mark-${marks.length}`;
    marks.push(mark);
    await this.run(`bramble append jobs ${mark}`);
    // A restart would repair a unit that a playbook has left with an old key or program.
    for (const { name, file } of services)
      await bed.on(before(name), `echo ${mark} >>${file ?? '/dev/null'} && bramble move ${name}`);
    const after = await this.settle();
    for (const { template, name } of services) {
      assert.notEqual(after(name), before(name), name);
      const runs = template === 'vip' ? `ip address | grep -F ${name}/32` : 'docker top box';
      await eventually(async () => (await bed.ssh(after(name), runs)).code === 0, runs);
    }
    await this.checkFolders(after);
    const results = await this.run('bramble work wait jobs --name echo && bramble read results');
    assert.deepEqual(results.match(/(?<=done )mark-\d+/g), marks);
    for (const statuses of await this.onAll(USE_TOKEN)) assert.match(statuses, /^20\d\n403\n$/);
    const programs =
      "for pid in $(systemctl show --property=MainPID --value 'bramble-*@*'); do readlink /proc/$pid/exe; done";
    assert.doesNotMatch((await this.onAll(programs)).join(), /deleted/);
  }
}
