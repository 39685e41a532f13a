// Node-RED from npm on a test node, and a flow that keeps a list in its context.

import { execFileSync } from 'node:child_process';
import type { TestNode } from '../../support/nodes/bed.ts';
import { inHostNetwork } from '../../support/nodes/private-network.ts';
import { npmTools } from '../../support/npm-tools.ts';
import { bed, copyTo } from './cluster.ts';
import { onAddress, type Service } from './services.ts';

const RELEASE = 'node-red@5.0.7';

/** The user, the stop signal and the restarts are those that Node-RED's installer for the Pi sets. */
const UNIT = `[Service]
User=pi
WorkingDirectory=~
ExecStart=/usr/bin/env node-red-pi
KillSignal=SIGINT
Restart=on-failure
RestartSec=20
[Install]
WantedBy=multi-user.target`;

/** A module whose node blocks the event loop for good, so that Node-RED also ignores its stop signal. */
const MANIFEST = { name: 'hang', version: '1.0.0', 'node-red': { nodes: { hang: 'hang.js' } } };
const CODE = `module.exports = (RED) => RED.nodes.registerType("hang", function (config) {
  RED.nodes.createNode(this, config);
  this.on("input", () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
});`;

/** Wires a request through the steps to its response. */
function route(method: string, url: string, ...steps: readonly object[]): object[] {
  const chain = [{ type: 'http in', method, url }, ...steps, { type: 'http response' }];
  const idOf = (at: number): string => `${method}-${url.slice(1)}-${at}`;
  return chain.map((step, at) => ({
    ...step,
    id: idOf(at),
    z: 'tab',
    x: 200 * (at + 1),
    y: 100,
    wires: at + 1 < chain.length ? [[idOf(at + 1)]] : [],
  }));
}

const script = (code: string): object => ({ type: 'function', outputs: 1, func: `${code}; return msg;` });

export const FLOW = [
  { id: 'tab', type: 'tab' },
  ...route('get', '/health'),
  ...route('get', '/items', script('msg.payload = flow.get("items") ?? []')),
  ...route('post', '/items', script('flow.set("items", [...(flow.get("items") ?? []), msg.payload.item])')),
];

export async function installNodeRed(node: TestNode): Promise<void> {
  const folder = await inHostNetwork(() => npmTools([RELEASE]));
  const ssh = ['ssh', ...bed.sshOptions, `pi@${node.address}`, 'sudo tar -x -C /opt'];
  execFileSync('sh', ['-c', 'tar -c node_modules | "$@"', 'sh', ...ssh], { cwd: folder });
  copyTo(node, [process.execPath]);
  await bed.on(
    node,
    `set -e; apt-get install curl; mv ~pi/node /usr/local/bin
    ln -s /opt/node_modules/.bin/node-red-pi /usr/local/bin
    echo '${UNIT}' >/etc/systemd/system/nodered.service; systemctl enable nodered`,
  );
}

/** Posts `body` if there is one. */
export async function request(host: string, path: string, body?: object): Promise<string> {
  const response = await fetch(`http://${host}:1880${path}`, {
    ...(body && { method: 'POST', body: JSON.stringify(body) }),
    // A connection that is kept open would lead to the former holder.
    headers: { 'content-type': 'application/json', connection: 'close' },
    signal: AbortSignal.timeout(10_000),
  });
  if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
  return response.text();
}

/** Uploads the module as the editor does, and adds the route /hang. No flow then starts without that module. */
export async function addModule(client: TestNode, host: string): Promise<void> {
  await bed.on(
    client,
    `set -e; mkdir package; echo '${JSON.stringify(MANIFEST)}' >package/package.json; echo '${CODE}' >package/hang.js
    tar -czf hang.tgz package; curl -sS --fail-with-body -F tarball=@hang.tgz http://${host}:1880/nodes`,
  );
  await request(host, '/flows', [...FLOW, ...route('get', '/hang', { type: 'hang' })]);
}

export function nodeRed(address: string): Service {
  return {
    program: 'node-red',
    ...onAddress(address),
    itemsMax: Number.POSITIVE_INFINITY,
    store: (item) => request(address, '/items', { item }),
    list: async () => JSON.parse(await request(address, '/items')),
  };
}
