// A real Kubernetes control plane on loopback: etcd, kube-apiserver and the controllers that a StatefulSet needs.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { condaProgram } from '../conda.ts';
import { eventually, freePort, startProgram, type Teardown, temporaryFolder } from '../processes.ts';
import { output } from './network.ts';

const PACKAGES = ['kubernetes-server', 'kubernetes-helm', 'etcd'];

export const kubernetesProgram = (name: string): Promise<string> => condaProgram(PACKAGES, name);

export interface ControlPlane {
  /** Sends a request to the API server. PATCH is a JSON merge patch. */
  api<Result>(path: string, method?: string, body?: object): Promise<Result>;
  helm(...args: readonly string[]): Promise<string>;
}

export async function startControlPlane(t: Teardown): Promise<ControlPlane> {
  const folder = temporaryFolder(t);
  const start = async (program: string, flags: Readonly<Record<string, string | number>>): Promise<void> => {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    startProgram(t, await kubernetesProgram(program), args);
  };
  const write = (name: string, content: string | Buffer): string => {
    writeFileSync(join(folder, name), content, { mode: 0o600 });
    return join(folder, name);
  };
  const helm = await kubernetesProgram('helm');
  const [etcd, port, token] = [`http://127.0.0.1:${await freePort()}`, await freePort(), randomUUID()];
  await start('etcd', {
    'data-dir': join(folder, 'etcd'),
    'listen-client-urls': etcd,
    'advertise-client-urls': etcd,
    'listen-peer-urls': `http://127.0.0.1:${await freePort()}`,
    'unsafe-no-fsync': 'true',
  });
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const signingKey = write('signing.key', privateKey.export({ type: 'sec1', format: 'pem' }));
  await start('kube-apiserver', {
    'etcd-servers': etcd,
    'bind-address': '127.0.0.1',
    'advertise-address': '127.0.0.1',
    'endpoint-reconciler-type': 'none',
    'secure-port': port,
    'cert-dir': folder,
    'token-auth-file': write('tokens.csv', `${token},admin,admin,system:masters\n`),
    'authorization-mode': 'RBAC',
    'service-cluster-ip-range': '10.90.0.0/24',
    'service-account-issuer': 'test',
    'service-account-key-file': signingKey,
    'service-account-signing-key-file': signingKey,
  });
  const [server, certificate] = [`https://127.0.0.1:${port}`, join(folder, 'apiserver.crt')];
  const api = apiClient(server, certificate, token);
  await eventually(() => api('/api/v1/namespaces/default').then(Boolean, () => false), 'the API server runs');
  const configuration = {
    clusters: [{ name: 'test', cluster: { server, 'certificate-authority': certificate } }],
    users: [{ name: 'test', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    'current-context': 'test',
  };
  const kubeconfig = write('kubeconfig', JSON.stringify(configuration));
  await start('kube-controller-manager', {
    kubeconfig,
    controllers: 'statefulset,endpoint,disruption,serviceaccount',
    'leader-elect': 'false',
    'secure-port': 0,
  });
  return { api, helm: (...args) => output(t, helm, ['--kubeconfig', kubeconfig, ...args]) };
}

function apiClient(server: string, certificate: string, token: string): ControlPlane['api'] {
  return (path, method = 'GET', body = undefined) =>
    new Promise((resolve, reject) => {
      const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
      const content = body === undefined ? '' : JSON.stringify(body);
      const headers = {
        authorization: `Bearer ${token}`,
        'content-type': type,
        'content-length': Buffer.byteLength(content),
      };
      request(`${server}${path}`, { method, headers, ca: readFileSync(certificate) }, (response) => {
        const parse = (json: string) => {
          if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${json}`);
          return JSON.parse(json);
        };
        text(response).then(parse).then(resolve, reject);
      })
        .on('error', reject)
        .end(content);
    });
}
