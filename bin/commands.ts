// The commands of the bramble program: the table in cli/ and those of the agent, gateway, lab and checker. The
// symbolic links brambled and bramble-agent are short for `bramble server` and `bramble agent`.

import { basename, dirname } from 'node:path';
import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import { AGENT, AGENT_GUARD, AGENT_HOLD } from '../agent/commands/agent.ts';
import { FAULT_ADD, FAULT_CLEAR, FAULT_LIST } from '../agent/commands/fault.ts';
import manifest from '../agent/package.json' with { type: 'json' };
import { CHECK } from '../checker/command.ts';
import { runProgram } from '../cli/program.ts';
import { COMMANDS } from '../cli/table.ts';
import { useResolverForConnections } from '../core/node/host-lookup.ts';
import { GATEWAY_COMMANDS } from '../gateway/command.ts';
import type { Command } from '../host/parsing/command.ts';
import { CHAOS } from '../lab/chaos/chaos.ts';
import { LAB } from '../lab/interactive/lab.ts';
import { TEST_SERVER } from '../lab/test-server/command.ts';

const COMMANDS_BY_LINK_NAME: Readonly<Record<string, string>> = {
  brambled: 'server',
  'bramble-agent': 'agent',
};

const entry = isSea() ? null : fileURLToPath(new URL('./main.js', import.meta.url));
const impliedCommand =
  COMMANDS_BY_LINK_NAME[basename(process.argv0)] ?? COMMANDS_BY_LINK_NAME[basename(process.argv[1] ?? '')];
const args = process.argv.slice(2);

export interface Build {
  readonly version: string;
  readonly commit: string;
}

/** Adds the commands that live outside cli/ to its table: after `server`, except for `check`, which comes last. */
function allCommands(commands: readonly Command[]): Command[] {
  const [server, ...others] = commands as [Command, ...Command[]];
  const faultCommands = [FAULT_LIST, FAULT_ADD, FAULT_CLEAR];
  return [
    server,
    AGENT,
    AGENT_GUARD,
    AGENT_HOLD,
    ...GATEWAY_COMMANDS,
    LAB,
    CHAOS,
    TEST_SERVER,
    ...faultCommands,
    ...others,
    CHECK,
  ];
}

export const ALL_COMMANDS: readonly Command[] = allCommands(COMMANDS);

/** `build` identifies the sources of a single binary or a package. It is null in a checkout. */
export function start(build: Build | null = null): Promise<never> {
  useResolverForConnections();
  return runProgram({
    argv: impliedCommand === undefined ? args : [impliedCommand, ...args],
    commands: ALL_COMMANDS,
    entry,
    version: build?.version ?? manifest.version,
    commit: build?.commit ?? null,
    checkout: entry === null || build !== null ? null : dirname(entry),
  });
}
