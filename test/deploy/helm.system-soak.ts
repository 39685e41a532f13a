// The Helm chart in a real API server. The real StatefulSet controller creates and replaces the pods, and runc runs them.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse, parseAllDocuments } from 'yaml';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { CHART, chartName, packageChart } from '../../deploy/helm/chart.ts';
import { kubernetesProgram, startControlPlane } from '../support/containers/control-plane.ts';
import { Kubelet } from '../support/containers/kubelet.ts';
import { ContainerNetwork, output } from '../support/containers/network.ts';
import { bind, Container, imageArchive, unpackImage } from '../support/containers/runtime.ts';
import { eventually, startServer, temporaryFolder } from '../support/processes.ts';

const NAMESPACE = 'locks';

function packagedChart(t: ExecutionContext, image?: string): string {
  const { version } = identityOfCheckout();
  const outfile = join(temporaryFolder(t), chartName(version));
  packageChart({ version, image, outfile });
  return outfile;
}

test.serial('chart: helm lint passes, the options render, and invalid values are refused', async (t) => {
  const program = await kubernetesProgram('helm');
  const helm = (...args: string[]) => output(t, program, args);
  const chart = packagedChart(t, 'images.example/bramble');
  const options = ['--set', 'serviceMonitor.enabled=true,dashboards.enabled=true,keys.existingSecret=mine'];
  for (const path of [CHART, chart])
    for (const flags of [[], options])
      t.regex(await helm('lint', '--strict', path, ...flags), /0 chart\(s\) failed/);

  const rendered = await helm('template', 'home', chart, ...options);
  const objects = parseAllDocuments(rendered).map((document) => document.toJS());
  t.deepEqual([...new Set(objects.map(({ kind }) => kind))].sort(), [
    'ConfigMap',
    'PodDisruptionBudget',
    'PrometheusRule',
    'Service',
    'ServiceMonitor',
    'StatefulSet',
  ]);
  t.true(rendered.includes(`"images.example/bramble:${identityOfCheckout().version}"`));
  const { data } = objects.find(({ metadata }) => metadata.name === 'home-bramble-dashboard-cluster');
  t.is(data['bramble-cluster.json'], readFileSync(join(CHART, 'dashboards', 'cluster.json'), 'utf8'));
  const rules = parse(readFileSync(join(CHART, 'rules', 'bramble.yml'), 'utf8'));
  t.deepEqual(objects.find(({ kind }) => kind === 'PrometheusRule').spec, rules);
  t.regex(await helm('template', CHART, ...options), /alert: Bramble/);

  await t.throwsAsync(helm('template', chart, '--set', 'replica=5'), { message: /replica/ });
  await t.throwsAsync(helm('template', 'a'.repeat(23), chart), { message: /set fullnameOverride/ });
});

/** Installs the chart. `tls` is the data of a Secret with that name. */
async function install(t: ExecutionContext, values = 'dashboards.enabled=true', tls = {}) {
  const image = await unpackImage(t, await imageArchive(t));
  const [network, plane] = [await ContainerNetwork.create(t), await startControlPlane(t)];
  const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
  await plane.api('/api/v1/namespaces', 'POST', { metadata: { name: NAMESPACE, labels } });
  const [chart, claims] = [packagedChart(t), temporaryFolder(t)];
  const helm = (command: string, ...args: string[]) =>
    plane.helm(command, '-n', NAMESPACE, 'bramble', ...args);
  await plane.api(`/api/v1/namespaces/${NAMESPACE}/secrets`, 'POST', {
    metadata: { name: 'tls' },
    stringData: tls,
  });
  await helm('install', chart, '--set', values);
  const kubelet = new Kubelet({ t, image, network, claims }, plane, NAMESPACE);
  const get = <Result>(group: string, path: string) =>
    plane.api<Result>(`${group}/namespaces/${NAMESPACE}/${path}`);
  const bramble = (...args: string[]) =>
    [...kubelet.ready.values()][0]!.containers.get('server')!.output('bramble', ...args);
  /** Waits until all pods are up to date and ready, and the membership has them as voters at their addresses. */
  const rolledOut = async (replicas: number): Promise<void> => {
    type Numbers = Record<string, number>;
    await kubelet.until(async () => {
      const { metadata, status } = await get<Record<'metadata' | 'status', Numbers>>(
        '/apis/apps/v1',
        'statefulsets/bramble',
      );
      const counts = [status.replicas, status.updatedReplicas, status.readyReplicas, kubelet.ready.size];
      return status.observedGeneration === metadata.generation && counts.every((count) => count === replicas);
    }, `${replicas} pods are up to date and ready`);
    const { members } = JSON.parse(await bramble('status', '--json'));
    t.deepEqual(
      members.map(({ id, address, voter }: Record<string, string>) => `${id} ${address} ${voter}`).sort(),
      [...kubelet.ready].map(([name, { address }]) => `${name} ${address}:7700 true`).sort(),
    );
  };
  const keys = async () =>
    (await get<{ data: Record<string, string> }>('/api/v1', 'secrets/bramble-keys')).data;
  return { image, plane, network, kubelet, chart, claims, helm, get, bramble, rolledOut, keys };
}

type Installed = Awaited<ReturnType<typeof install>>;

/** The pods keep serving through a rolling update that changes every address. */
async function update(t: ExecutionContext, installed: Installed): Promise<void> {
  const { network, kubelet, chart, helm, get, bramble, rolledOut, keys } = installed;
  const [firstKeys, firstPods] = [await keys(), [...kubelet.ready.values()]];
  for (const pod of firstPods) {
    t.true(await pod.passes('livenessProbe'));
    for (const { process } of pod.containers.values()) t.notRegex(process.stderr, /chmod|cannot lock/);
  }
  const budget = () =>
    get<{ status: { disruptionsAllowed: number } }>('/apis/policy/v1', 'poddisruptionbudgets/bramble');
  await kubelet.until(async () => (await budget()).status.disruptionsAllowed === 1, 'one pod may be evicted');

  const { token } = JSON.parse(atob(firstKeys['tokens.json']!)).admin;
  let writes = 0;
  await helm('upgrade', chart, '--set', 'podAnnotations.round=second');
  await kubelet.until(async () => {
    const pods = [...kubelet.ready.values()];
    const url = `http://${pods[writes % pods.length]?.address}:7780/v1/kv/count`;
    const flags = ['--header', `Authorization: Bearer ${token}`, '-X', 'PUT', '-d', String(++writes)];
    t.not(await network.curl(url, ...flags), null, `write ${writes}`);
    return pods.length === 3 && !pods.some((pod) => firstPods.includes(pod));
  }, 'every pod is replaced');
  await rolledOut(3);
  t.deepEqual(kubelet.readyAtStops, [2, 2, 2]);
  t.deepEqual(await keys(), firstKeys);
  t.is(Number(await bramble('kv', 'get', 'count')), writes);
  t.log(`${writes} writes during the update`, await bramble('status'));
}

/** Renders the chart as Argo CD does, and runs its hook beside three pods. */
async function checkHook(
  t: ExecutionContext,
  { image, plane, network, chart, helm }: Installed,
): Promise<void> {
  const { namespace } = await network.attach(200);
  const sync = async (values: string) => {
    const rendered = await helm('template', chart, '--api-versions', 'batch/v1/Job', '--set', values);
    const job = parseAllDocuments(rendered)
      .find((each) => each.get('kind') === 'Job')
      ?.toJS();
    if (job === undefined) return null;
    await plane.api(`/apis/batch/v1/namespaces/${NAMESPACE}/jobs?fieldValidation=Strict`, 'POST', job);
    const [{ command, args }] = job.spec.template.spec.containers;
    const mounts = [bind(network.resolvConf, '/etc/resolv.conf', true)];
    const options = { entrypoint: command, command: args, mounts, namespace, isReadOnly: true };
    const { code, stderr } = await new Container(t, image, options).process.ended;
    return `${code} ${stderr}`.trim();
  };
  t.regex(`${await sync('replicas=2')}`, /^1 Cannot reduce replicas to 2 while bramble-2 runs/);
  for (const values of ['replicas=3', 'replicas=9', 'replicas=1,fullnameOverride=new'])
    t.is(await sync(values), '0');
  for (const values of ['scaleDownTo=2', 'scaleDownCheck=false'])
    t.is(await sync(`replicas=2,${values}`), null);
}

/** The cluster replaces a lost volume, grows, and shrinks only on confirmation. */
async function resize(t: ExecutionContext, installed: Installed): Promise<void> {
  const { plane, kubelet, chart, claims, helm, get, bramble, rolledOut } = installed;
  await bramble('kv', 'put', 'greeting', 'hello');
  const old = kubelet.ready.get('bramble-0')!;
  await plane.api(`/api/v1/namespaces/${NAMESPACE}/pods/bramble-0`, 'DELETE');
  await old.containers.get('server')!.process.ended;
  // The pod's gateway is still in its preStop hook, so no new pod uses the volume yet.
  rmSync(join(claims, 'data-bramble-0'), { recursive: true });
  await kubelet.until(() => kubelet.ready.size === 3, 'the new pod is ready');
  await rolledOut(3);

  await helm('upgrade', chart, '--set', 'replicas=4');
  const admit = async (): Promise<unknown> => {
    const { status } = await get<{ status: { podIP: string } }>('/api/v1', 'pods/bramble-3');
    return bramble('members', 'add', `bramble-3=${status.podIP}:7700`);
  };
  await kubelet.until(
    () =>
      admit().then(
        () => true,
        () => false,
      ),
    'the new server is admitted',
  );
  await rolledOut(4);

  await t.throwsAsync(helm('upgrade', chart, '--set', 'replicas=3'), { message: /members remove/ });
  await bramble('members', 'remove', 'bramble-3');
  await helm('upgrade', chart, '--set', 'replicas=3,scaleDownTo=3');
  await rolledOut(3);
  t.regex(await bramble('kv', 'get', 'greeting'), /^hello/);
}

test.serial(
  'chart: a cluster survives an update and a lost volume, grows, and shrinks on confirmation',
  async (t) => {
    const installed = await install(t);
    const { kubelet, chart, helm, rolledOut, keys } = installed;
    try {
      await rolledOut(3);
      const firstKeys = await keys();
      for (const step of [checkHook, update, resize]) await step(t, installed);
      await helm('uninstall');
      await helm('install', chart);
      t.deepEqual(await keys(), firstKeys, 'the keys outlive the release, as the volumes do');
    } finally {
      await kubelet.stop();
    }
  },
);

test.serial('chart: a backup is restored, and the gateways serve it over TLS', async (t) => {
  const folder = temporaryFolder(t);
  const [backup, certificate, key] = [join(folder, 'backup'), join(folder, 'crt'), join(folder, 'key')];
  const source = await startServer(t);
  await source.run(['kv', 'put', 'greeting', 'hello']);
  await source.run(['backup', backup]);
  const request = 'req -x509 -newkey ed25519 -nodes -subj /CN=bramble-gateway'.split(' ');
  await output(t, 'openssl', [...request, '-out', certificate, '-keyout', key]);
  const tls = { 'tls.crt': readFileSync(certificate, 'utf8'), 'tls.key': readFileSync(key, 'utf8') };
  const { network, kubelet, bramble, rolledOut, keys } = await install(
    t,
    'restore=true,gateway.tls.existingSecret=tls',
    tls,
  );
  try {
    const waiting = () => kubelet.pods.get('bramble-0')?.initContainers.get('restore');
    await kubelet.until(() => /Waiting/.test(waiting()?.process.stdout ?? ''), 'the first pod waits');
    t.regex(
      (await waiting()!.execWithInput(readFileSync(key), 'bramble-restore')).stderr,
      /not a bramble backup/,
    );
    t.like(await waiting()!.execWithInput(readFileSync(backup), 'bramble-restore'), { code: 0, stderr: '' });
    await kubelet.until(() => kubelet.ready.has('bramble-0'), 'the first pod is ready');
    for (const name of ['bramble-1', 'bramble-2'])
      await kubelet.until(
        () =>
          bramble('members', 'add', name).then(
            () => true,
            () => false,
          ),
        `${name} is admitted`,
      );
    await rolledOut(3);

    const { address, containers } = kubelet.ready.get('bramble-2')!;
    const { token } = JSON.parse(atob((await keys())['tokens.json']!)).admin;
    const flags = [
      '--cacert',
      certificate,
      '--resolve',
      `bramble-gateway:7780:${address}`,
      '--oauth2-bearer',
      token,
    ];
    t.is(await network.curl('https://bramble-gateway:7780/v1/kv/greeting', ...flags), 'hello');
    await kubelet.until(
      async () =>
        /^bramble_gateway_up\S* 1$/m.test((await network.curl(`http://${address}:7710/metrics`)) ?? ''),
      'the agent reaches its gateway',
    );
    for (const container of containers.values())
      t.is(await container.output('cat', '/proc/1/comm'), 'tini\n');
  } finally {
    await kubelet.stop();
  }
});

test.serial(
  'chart: with helm template, --dry-run=server and the admission policy each prevent an unconfirmed reduction and a new key',
  async (t) => {
    const { api, helm } = await startControlPlane(t);
    await helm('install', 'other', CHART);
    const paths = {
      Secret: '/api/v1/namespaces/default/secrets',
      StatefulSet: '/apis/apps/v1/namespaces/default/statefulsets',
      ValidatingAdmissionPolicy: '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicies',
      ValidatingAdmissionPolicyBinding:
        '/apis/admissionregistration.k8s.io/v1/validatingadmissionpolicybindings',
    };
    const render = async (values: string, ...flags: string[]) => {
      const args = ['bramble', CHART, '--set', `admissionPolicy=true,${values}`, ...flags];
      const documents = parseAllDocuments(await helm('template', ...args));
      return Object.fromEntries(documents.map((each) => [each.get('kind'), each.toJS()]));
    };
    const [five, three] = [await render('replicas=5'), await render('replicas=3')];
    for (const [kind, path] of Object.entries(paths)) await api(path, 'POST', five[kind]);
    const connected = ['--dry-run=server', '--is-upgrade'];
    await t.throwsAsync(render('replicas=3', ...connected), { message: /members remove/ });
    t.deepEqual(await render('replicas=5', ...connected), five);

    const [set, secret] = [`${paths.StatefulSet}/bramble`, `${paths.Secret}/bramble-keys`];
    await eventually(
      () => api(`${set}?dryRun=All`, 'PATCH', three.StatefulSet).then(() => false, Boolean),
      'the policy is active',
    );
    await t.throwsAsync(api(set, 'PATCH', three.StatefulSet), { message: /members remove/ });
    await t.throwsAsync(api(secret, 'PATCH', three.Secret), { message: /keys.existingSecret/ });

    await api(set, 'PATCH', (await render('replicas=3,scaleDownTo=3')).StatefulSet);
    await api(set, 'PATCH', five.StatefulSet);
    await api(`${paths.StatefulSet}/other-bramble`, 'PATCH', { spec: { replicas: 1 } });
    const [first, second] = [five, three].map(({ Secret }) => Secret.data['cluster.key']);
    await api(secret, 'PATCH', { data: { 'previous.key': second } });
    await api(secret, 'PATCH', { data: { 'cluster.key': second, 'previous.key': first } });
  },
);
