// Generates a release's README: the purpose of each file, and which files were never run on their platform.

import type { Identity } from './bundle.ts';

/** FILE is replaced with the file name. */
const INSTALL_COMMAND = '`sudo install FILE /usr/local/bin/bramble`';
const UNTESTED_NOTE = 'Never run on this platform.';

/** The first pattern that matches a file name gives its description. */
const PURPOSES: readonly (readonly [RegExp, string])[] = [
  [
    /_arm64\.deb$/,
    'Raspberry Pi OS (64-bit) and Debian on ARM: `sudo apt install ./FILE`. Server, agent and units.',
  ],
  [/_amd64\.deb$/, 'Debian and Ubuntu on PCs: `sudo apt install ./FILE`. Server, agent and units.'],
  [/linux-arm64$/, `Any 64-bit Linux on ARM with glibc 2.28 or later: ${INSTALL_COMMAND}.`],
  [/linux-x64$/, `Any 64-bit Linux on a PC with glibc 2.28 or later, WSL2 included: ${INSTALL_COMMAND}.`],
  [/macos-arm64$/, `Macs with Apple silicon, macOS 13.5 or later: ${INSTALL_COMMAND}. ${UNTESTED_NOTE}`],
  [
    /windows-x64\.exe$/,
    'Windows 10 or later: the client’s commands. Server and lab run in WSL2. Tested only under Wine.',
  ],
  [
    /-image\.tar$/,
    'The container image for amd64 and arm64, as an OCI archive. Its `/usr/share/doc/SOURCES` says where the source of its GPL programs is.',
  ],
  [/-compose-.*\.tar\.gz$/, 'The Compose file: `tar -xf FILE`, then `docker compose up -d` in its folder.'],
  [/-chart-.*\.tgz$/, 'The Helm chart: `helm install bramble ./FILE`.'],
  [/\.tgz$/, 'The library and the command for Node 26.15 or later: `npm install ./FILE`.'],
  [/\.whl$/, 'The client for Python 3.11 or later: `pip install ./FILE`.'],
  [/-cluster-.*\.tar\.gz$/, 'The playbooks and roles: `ansible-galaxy collection install ./FILE`.'],
  [/\.cdx\.json$/, 'The bill of materials, in CycloneDX format.'],
];

export function releasePage({ version, commit }: Identity, files: readonly string[]): string {
  const rows = files.map((file) => {
    const purpose = PURPOSES.find(([pattern]) => pattern.test(file))?.[1];
    if (purpose === undefined) throw new Error(`The release page has no description for ${file}`);
    return `| \`${file}\` | ${purpose.replace('FILE', file)} |`;
  });
  const hasMacOS = files.some((file) => file.includes('macos'));
  return [
    `# bramble ${version}`,
    '',
    `Built from commit ${commit}. \`sha256sum --check --ignore-missing SHA256SUMS\` verifies the files; COPYRIGHT has their licences, which \`bramble version --licenses\` also prints.`,
    '',
    '| file | purpose |',
    '|---|---|',
    ...rows,
    '',
    ...(hasMacOS
      ? [
          'On an Intel Mac, install the npm package, since Node does not support single binaries there. The macOS binary is signed ad hoc, without an Apple certificate. macOS blocks a browser’s download until you run `xattr -d com.apple.quarantine FILE`.',
          '',
        ]
      : []),
  ].join('\n');
}
