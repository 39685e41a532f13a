import test from 'ava';
import { releasePage } from '../../deploy/build/release-page.ts';

const IDENTITY = { version: '1.2.3', commit: 'abc' };

test('releasePage: describes each file, and marks those that were never run on their platform', (t) => {
  const files = [
    'bramble_1.2.3_arm64.deb',
    'bramble-linux-x64',
    'bramble-windows-x64.exe',
    'bramble-1.2.3.tgz',
  ];
  const page = releasePage(IDENTITY, files);
  for (const file of files) t.regex(page, new RegExp(`^\\| \`${file}\` \\| .+ \\|$`, 'm'));
  t.regex(page, /windows-x64\.exe` \|.* Tested only under Wine/);
  t.notRegex(page, /linux-x64` \|.* Never run/);
  t.notRegex(page, /quarantine/);
  t.regex(
    releasePage(IDENTITY, ['bramble-macos-arm64']),
    /Never run on this platform.*Intel Mac, install the npm package.*quarantine/s,
  );
  t.throws(() => releasePage(IDENTITY, ['notes.txt']), { message: /no description for notes\.txt/ });
});
