import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { writeChecksums } from '../../deploy/build/checksums.ts';
import { imageRepository, type Publication, publishCommands } from '../../deploy/build/publish.ts';
import { releasePage } from '../../deploy/build/release-page.ts';
import { temporaryFolder } from '../support/processes.ts';

const IMAGE = 'bramble-1.2.3-image.tar';

function built(t: ExecutionContext): Publication {
  const folder = temporaryFolder(t);
  const identity = { version: '1.2.3', commit: 'abc' };
  writeFileSync(join(folder, IMAGE), 'layers');
  writeFileSync(join(folder, 'README.md'), releasePage(identity, [IMAGE]));
  writeChecksums(folder, [IMAGE, 'README.md']);
  const image = imageRepository({ BRAMBLE_IMAGE_REPOSITORY: 'images.example/Owner/Bramble' });
  return { tag: 'v1.2.3', identity, folder, image };
}

test('publishCommands: pushes the image, then uploads only the files that have a checksum', (t) => {
  const publication = built(t);
  const path = (name: string): string => join(publication.folder, name);
  writeFileSync(path('notes.txt'), '');
  const [push, upload] = publishCommands(publication);
  t.deepEqual(push?.slice(-2), [`oci-archive:${path(IMAGE)}`, 'docker://images.example/owner/bramble:1.2.3']);
  t.deepEqual(upload?.slice(0, 4), ['gh', 'release', 'create', 'v1.2.3']);
  t.deepEqual(upload?.slice(-3), [IMAGE, 'README.md', 'SHA256SUMS'].map(path));
});

test('publishCommands: refuses a wrong tag, uncommitted changes, a stale build and a changed file', (t) => {
  const publication = built(t);
  const refuses = (change: Partial<Publication>, message: RegExp) =>
    t.throws(() => publishCommands({ ...publication, ...change }), { message });
  refuses({ tag: 'v1.2.4' }, /whose tag is v1\.2\.3/);
  refuses({ identity: { version: '1.2.3', commit: 'abc+changes' } }, /not a clean commit/);
  refuses({ identity: { version: '1.2.3', commit: 'ab' } }, /no build of commit ab;/);
  refuses({ folder: temporaryFolder(t) }, /run npm run release/);
  refuses({ image: imageRepository({ BRAMBLE_IMAGE_REPOSITORY: '' }) }, /is not set/);
  writeFileSync(join(publication.folder, IMAGE), 'other layers');
  refuses({}, /image\.tar does not match SHA256SUMS/);
});
