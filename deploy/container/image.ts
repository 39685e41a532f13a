// Writes the container image as an OCI archive (the OCI Image Layout in a tar file), without a container engine.
//
// The archive also has the manifest.json of `docker save`, because Docker's classic image store reads only that. That
// format has no multi-platform images, so there each architecture has a tag of its own.

import { createHash } from 'node:crypto';
import { mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';
import type { Identity } from '../build/bundle.ts';
import { ARCHITECTURES, type Architecture } from '../build/node-binary.ts';
import { TIMESTAMP, tarArchive } from '../build/tar.ts';
import { PLATFORMS } from './base.ts';
import { imageLayers } from './layers.ts';
import { imageSettings } from './settings.ts';

export { canBuildImage } from './base.ts';

/** The name of an image that was loaded or built locally. With "localhost", no engine pulls a stranger's image. */
export const LOCAL_REPOSITORY = 'localhost/bramble';

const MEDIA_TYPE = 'application/vnd.oci.image';

export interface ImageOptions {
  readonly identity: Identity;
  /** The path of the single binary for each architecture that the image should have. */
  readonly programs: Partial<Record<Architecture, string>>;
  readonly outfile: string;
  /** The gzip level of the layers. */
  readonly compression?: number;
}

interface Descriptor {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
}

/** The archive's files, by path. */
type Files = Map<string, Buffer>;

export function imageName(version: string): string {
  return `bramble-${version}-image.tar`;
}

export async function buildImage(options: ImageOptions): Promise<void> {
  const { identity, programs, outfile } = options;
  const name = `${LOCAL_REPOSITORY}:${identity.version}`;
  const files: Files = new Map();
  const architectures = ARCHITECTURES.filter((architecture) => programs[architecture] !== undefined);
  const images = await Promise.all(architectures.map((each) => addImage(files, each, options)));
  const index = addIndex(
    files,
    images.map(({ manifest, platform }) => ({ ...manifest, platform })),
  );
  const annotations = {
    'org.opencontainers.image.ref.name': identity.version,
    'io.containerd.image.name': name,
  };
  const dockerManifest = images.map(({ config, layers, platform }) => ({
    Config: blobPath(config),
    RepoTags: [`${name}-${platform.architecture}`],
    Layers: layers.map(blobPath),
  }));
  files.set('oci-layout', json({ imageLayoutVersion: '1.0.0' }));
  files.set('index.json', json(indexOf([{ ...index, annotations }])));
  files.set('manifest.json', json(dockerManifest));
  const entries = [...files.keys()].sort().map((path) => ({ path, mode: 0o644, content: files.get(path)! }));
  const directories = ['blobs/', 'blobs/sha256/'].map((path) => ({ path, mode: 0o755 }));
  mkdirSync(dirname(outfile), { recursive: true });
  writeFileSync(`${outfile}.new`, tarArchive([...directories, ...entries]));
  renameSync(`${outfile}.new`, outfile);
}

async function addImage(files: Files, architecture: Architecture, options: ImageOptions) {
  const { identity, programs, compression: level = 6 } = options;
  const archives = await imageLayers(architecture, programs[architecture] as string);
  const compressed = await Promise.all(archives.map((archive) => promisify(gzip)(archive, { level })));
  const layers = compressed.map((layer) => addBlob(files, 'layer.v1.tar+gzip', layer));
  const platform = { architecture: PLATFORMS[architecture].name, os: 'linux' };
  const Labels = {
    'org.opencontainers.image.title': 'bramble',
    'org.opencontainers.image.version': identity.version,
    'org.opencontainers.image.revision': identity.commit,
  };
  const configuration = {
    ...platform,
    created: TIMESTAMP,
    config: { ...imageSettings(), Labels },
    rootfs: { type: 'layers', diff_ids: archives.map(digestOf) },
    history: archives.map(() => ({ created: TIMESTAMP, created_by: 'npm run build' })),
  };
  const config = addBlob(files, 'config.v1+json', json(configuration));
  const content = json({ schemaVersion: 2, mediaType: `${MEDIA_TYPE}.manifest.v1+json`, config, layers });
  return { manifest: addBlob(files, 'manifest.v1+json', content), config, layers, platform };
}

function indexOf(manifests: readonly object[]): object {
  return { schemaVersion: 2, mediaType: `${MEDIA_TYPE}.index.v1+json`, manifests };
}

function addIndex(files: Files, manifests: readonly object[]): Descriptor {
  return addBlob(files, 'index.v1+json', json(indexOf(manifests)));
}

function addBlob(files: Files, type: string, content: Buffer): Descriptor {
  const descriptor = { mediaType: `${MEDIA_TYPE}.${type}`, digest: digestOf(content), size: content.length };
  files.set(blobPath(descriptor), content);
  return descriptor;
}

const blobPath = ({ digest }: Descriptor): string => `blobs/${digest.replace(':', '/')}`;
const digestOf = (content: Buffer): string => `sha256:${createHash('sha256').update(content).digest('hex')}`;
const json = (value: unknown): Buffer => Buffer.from(JSON.stringify(value));
