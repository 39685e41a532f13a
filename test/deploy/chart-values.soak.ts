// What Helm renders from the chart with unusual values, without an API server.

import test, { type ExecutionContext } from 'ava';
import { parseAllDocuments } from 'yaml';
import { CHART } from '../../deploy/helm/chart.ts';
import { readText } from '../../docs/tools/files.ts';
import { condaProgram } from '../support/conda.ts';
import { kubernetesProgram } from '../support/containers/control-plane.ts';
import { output } from '../support/containers/network.ts';

async function helm(
  t: ExecutionContext,
  command: string,
  values: string,
  ...flags: string[]
): Promise<string> {
  return output(t, await kubernetesProgram('helm'), [command, 'home', CHART, '--set', values, ...flags]);
}

/** Kubernetes reads YAML 1.1, in which `no` is a boolean. */
async function render(t: ExecutionContext, values: string) {
  return parseAllDocuments(await helm(t, 'template', values), { version: '1.1' }).map((each) => each.toJS());
}

test.serial('chart: a value that Kubernetes cannot use is refused by its name', async (t) => {
  for (const [values, message] of [
    ['nodeSelector.worker=true', /nodeSelector.worker/],
    ['podAnnotations.port=7710', /podAnnotations.port/],
    ['serviceMonitor.labels.team=1', /labels.team/],
    ['gateway.service.annotations.internal=true', /annotations.internal/],
    ['gateway.service.port=0', /service.port/],
    ['image.repository=images.example/bramble:0.9.0', /image.repository/],
    ['image.pullSecrets={registry}', /pullSecrets/],
    ['server.resources.limit.memory=1Gi', /'limit'|"limit"/],
    ['persistence.size=2GB', /persistence.size/],
    ['replicas=5,scaleDownTo=3', /set scaleDownTo=0/],
  ] as const)
    await t.throwsAsync(helm(t, 'template', values), {
      // The start of the error repeats the command.
      message: new RegExp(`exited with 1: .*(${message.source})`, 's'),
    });
});

test.serial(
  'chart: a registry port, a name that YAML reads as a boolean and limits all render',
  async (t) => {
    const objects = await render(
      t,
      'image.repository=pi:5000/bramble,fullnameOverride=no,server.resources.limits.memory=1Gi,' +
        'persistence.size=1.5Gi,serviceMonitor.enabled=true,scaleDownTo=3',
    );
    for (const { metadata } of objects) t.regex(metadata.name, /^no/);
    const [server] = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
    t.regex(server.image, /^pi:5000\/bramble:\d/);
    t.deepEqual(server.resources.limits, { memory: '1Gi' });
  },
);

test.serial(
  'chart: the update strategy has a partition, so a deleted pod gets the new settings',
  async (t) => {
    const { spec } = (await render(t, 'replicas=5')).find(({ kind }) => kind === 'StatefulSet');
    t.deepEqual(spec.updateStrategy, { type: 'RollingUpdate', rollingUpdate: { partition: 0 } });
  },
);

test.serial('chart: the notes warn if an update loses the majority', async (t) => {
  t.regex(await helm(t, 'install', 'replicas=2', '--dry-run=client'), /NOTES:\nWARNING: with replicas=2/);
  t.regex(await helm(t, 'install', 'replicas=3', '--dry-run=client'), /NOTES:\nA new cluster forms/);
});

const SUPPORTED_HELM = /^\| Helm \| (\S+) \| (\S+) \|/m.exec(readText('docs/install.md'))!.slice(1);

for (const version of SUPPORTED_HELM) {
  test.serial(`chart: Helm ${version}, which the manual supports, accepts and renders it`, async (t) => {
    const program = await condaProgram(`kubernetes-helm=${version}`, 'helm');
    await output(t, program, ['lint', '--strict', CHART]);
    const template = (...flags: string[]) => output(t, program, ['template', 'home', CHART, ...flags]);
    // Any other kind would need a right that an owner who upgrades may not have.
    const kinds = new Set((await template()).match(/(?<=^kind: ).*/gm));
    t.deepEqual([...kinds].sort(), ['PodDisruptionBudget', 'Secret', 'Service', 'StatefulSet']);
    t.regex(await template('--api-versions=batch/v1/Job'), /^kind: Job$/m);
  });
}
