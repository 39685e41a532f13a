// The definitions of the image, the Compose file and the chart agree with each other and with the checkout.

import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { LOCAL_REPOSITORY } from '../../deploy/container/image.ts';
import { imageSettings } from '../../deploy/container/settings.ts';
import { CHART } from '../../deploy/helm/chart.ts';
import { COMPOSE_FILE, composeServices } from '../support/containers/compose.ts';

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
