/** The flags of the commands that change the unit of an address or a service. */

import type { Flag } from '../../host/parsing/command.ts';
import { CLIENT_FLAGS } from '../../host/parsing/flags.ts';
import { ADOPT_FLAG, CONTAINER_FLAG } from '../../service-manager/container/container-flags.ts';
import { FIRST_FLAG, FOLDER_FLAGS } from '../../service-manager/folder/folder-flags.ts';
import { UNIT_FLAG } from '../../service-manager/job/unit-flag.ts';

export const JSON_FLAGS = CLIENT_FLAGS.filter(({ name }) => name === 'json');

export const DRY_RUN_FLAG: Flag = {
  name: 'dry-run',
  type: 'switch',
  help: 'print the plan and its warnings, and change nothing',
  isFlagOnly: true,
};

/** `saved` are the flags that become variables of the .env file. */
export const changeFlags = (saved: readonly Flag[]): Flag[] => [
  ...[...saved, UNIT_FLAG, CONTAINER_FLAG, ADOPT_FLAG, ...FOLDER_FLAGS, FIRST_FLAG].map((flag) => ({
    ...flag,
    isFlagOnly: true,
    warnsIfRepeated: !flag.isRepeatable,
  })),
  DRY_RUN_FLAG,
  ...JSON_FLAGS,
];
