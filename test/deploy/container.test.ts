// The definitions of the image, the Compose file and the chart agree with each other and with the checkout.

import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { packageCompose } from '../../deploy/compose/archive.ts';
import { LOCAL_REPOSITORY } from '../../deploy/container/image.ts';
import { imageSettings } from '../../deploy/container/settings.ts';
import { CHART } from '../../deploy/helm/chart.ts';
import { COMPOSE_FILE, composeServices, type Service } from '../support/containers/compose.ts';
import { temporaryFolder } from '../support/processes.ts';

test('compose.yaml and the chart use the image of this version', (t) => {
  const { version } = identityOfCheckout();
  const read = (name: string) => parse(readFileSync(join(CHART, name), 'utf8'));
  t.like(read('Chart.yaml'), { version, appVersion: version });
  t.is(read('values.yaml').image.repository, LOCAL_REPOSITORY);
  t.is(composeServices().n1?.image, `${LOCAL_REPOSITORY}:${version}`);
});

test('compose.yaml: ports are on loopback, mounted files exist, and only servers get the cluster key', (t) => {
  const services = Object.entries(composeServices());
  const ports = services.flatMap(([, service]) => service.ports ?? []);
  t.deepEqual(
    ports,
    [7710, 7780, 9090, 3000].map((port) => `127.0.0.1:${port}:${port}`),
  );
  const sources = services.flatMap(([, { volumes = [] }]) =>
    volumes.map((entry) => entry.replace(/:.*/, '')),
  );
  for (const source of sources.filter((each) => each.startsWith('.')))
    t.true(existsSync(join(dirname(COMPOSE_FILE), source)), source);
  const withKey = services.filter(([, { volumes = [] }]) =>
    volumes.some((each) => each.startsWith('cluster-key:')),
  );
  t.deepEqual(
    withKey.map(([name]) => name),
    ['keys', 'n1', 'n2', 'n3'],
  );
});

test('imageSettings: the image has the user, volume and health check of the Dockerfile', (t) => {
  t.like(imageSettings(), {
    User: '65532:65532',
    Volumes: { '/var/lib/bramble': {} },
    Healthcheck: { Test: ['CMD', 'bramble', 'ping'], Interval: 15_000_000_000 },
  });
});

test('the image and every service that replaces its entry point start with an init process', (t) => {
  const replaced = Object.values(composeServices()).flatMap(({ entrypoint }) =>
    entrypoint ? [entrypoint] : [],
  );
  for (const entrypoint of [imageSettings().Entrypoint, ...replaced]) t.like(entrypoint, ['tini', '--']);
});

test('Dockerfile: a builder that sets no BUILDPLATFORM gets a platform that names BuildKit', (t) => {
  const text = readFileSync(join(dirname(COMPOSE_FILE), '../container/Dockerfile'), 'utf8');
  t.regex(text, /^FROM --platform=\$\{BUILDPLATFORM:-[\w-]*BuildKit[\w-]*\} /m);
});

test('packageCompose: the archive has every mounted file, and pulls the image instead of building it', (t) => {
  const folder = temporaryFolder(t);
  packageCompose({ version: '1.2.3', image: 'images.example/bramble', outfile: join(folder, 'archive') });
  execFileSync('tar', ['-xzf', 'archive', '--strip-components=1'], { cwd: folder });
  const text = readFileSync(join(folder, 'compose.yaml'), 'utf8');
  t.notRegex(text, /build:|\.\.\//);
  const services: Record<string, Service> = parse(text, { merge: true }).services;
  t.regex(services.keys!.image, /:-images.example\/bramble:1.2.3\}$/);
  for (const entry of Object.values(services).flatMap(({ volumes = [] }) => volumes))
    if (entry.startsWith('.')) t.true(existsSync(join(folder, entry.replace(/:.*/, ''))), entry);
  t.true(existsSync(join(folder, 'dashboards/grafana/dashboards/bramble/cluster.json')));
});

test('the chart links every file of alert rules', (t) => {
  t.deepEqual(
    readdirSync(join(CHART, 'rules')),
    readdirSync(join(CHART, '../../../dashboards/prometheus/rules')),
  );
});
